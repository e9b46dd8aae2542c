import { createHash } from 'node:crypto';
import { fileURLToPath } from 'node:url';
import type { JWTPayload, JWTVerifyGetKey } from 'jose';
import { SettingError } from '../config/setting.ts';
import type { Clock, FileSystem } from '../env/ports.ts';
import { ApiError, Errors } from '../model/errors.ts';
import { isPrivateUrl } from '../model/hosts.ts';
import { RecentMap } from '../model/recent-map.ts';
import type { Logger } from '../telemetry/logger.ts';
import type { CheckQueue } from './check-queue.ts';
import { ExpiredToken, type Login, LoginError, principalFor } from './login.ts';
import { type LoginConfig, loginSettings } from './login-config.ts';

const MAX_TOKEN = 16 * 1024;
const MAX_REMEMBERED = 20_000;
/** A token is checked again after this time, as its key may have been withdrawn. */
const RECHECK_MS = 600_000;
/**
 * Keys that could not be fetched are not asked for again within this time, and a file is not read
 * again.
 */
const PAUSE_MS = 5_000;

const MAX_KEYS = 100;

type Key = Awaited<ReturnType<JWTVerifyGetKey>>;

const keysUnavailable = (): ApiError =>
  new ApiError(
    Errors.NETWORK_EXCEPTION,
    'the broker cannot get the keys of the OpenID provider; its log says why',
  );

export interface TokenParts {
  readonly clock: Clock;
  readonly files: Pick<FileSystem, 'readFile'>;
  readonly logger: Logger;
}

/** @throws SettingError if tokens are switched on, and could come from anybody */
export function checkTokenSettings({ jwksUrl, issuer, audiences }: LoginConfig): void {
  const keys = loginSettings;
  if (jwksUrl === '') return;
  const url = URL.parse(jwksUrl);
  if (url === null || (url.protocol !== 'file:' && !isPrivateUrl(url)))
    throw new SettingError(
      keys.jwksUrl.key,
      'must be an https: or file: URL, or http: on this machine',
    );
  if (issuer === '')
    throw new SettingError(keys.issuer.key, 'tokens need it: give the `iss` of the provider');
  if (audiences.length === 0)
    throw new SettingError(
      keys.audiences.key,
      'tokens need it, or one for any other service would count here',
    );
}

/** Checks the tokens of an OpenID provider. Nothing in a token says where its keys come from. */
export class Tokens {
  readonly #config: LoginConfig;
  readonly #parts: TokenParts;
  readonly #queue: CheckQueue;
  /** By the hash of the token. */
  readonly #passed = new RecentMap<string, { readonly login: Login; readonly untilMs: number }>(
    MAX_REMEMBERED,
  );
  /** The keys that tokens have named lately. */
  readonly #found = new RecentMap<string, { readonly key: Key; readonly untilMs: number }>(
    MAX_KEYS,
  );
  #keys: Promise<JWTVerifyGetKey> | undefined;
  #keysUntilMs = 0;
  #pausedUntilMs = 0;

  constructor(config: LoginConfig, parts: TokenParts, queue: CheckQueue) {
    this.#config = config;
    this.#parts = parts;
    this.#queue = queue;
  }

  /** Rejects with `LoginError`, or with an error that clients retry. */
  async check(host: string, token: string): Promise<Login> {
    const { clock } = this.#parts;
    if (this.#config.jwksUrl === '')
      throw new LoginError(
        `this cluster takes no tokens, as ${loginSettings.jwksUrl.key} is not set`,
      );
    if (token.length > MAX_TOKEN)
      throw new LoginError(`a token has at most ${MAX_TOKEN} characters`);
    const key = createHash('sha256').update(token).digest('base64');
    const passed = this.#passed.get(key);
    if (passed !== undefined && clock.wallMs() < passed.untilMs) return passed.login;
    const login = this.loginOf(await this.#verify(host, key, token));
    this.#passed.set(key, {
      login,
      untilMs: Math.min(login.expiresMs, clock.wallMs() + RECHECK_MS),
    });
    return login;
  }

  /** The login for claims that are verified. @throws LoginError */
  loginOf(claims: JWTPayload): Login {
    const { subjectClaim, subjectPrefix, clockSkewSeconds } = this.#config;
    const subject = claims[subjectClaim];
    if (typeof subject !== 'string' || subject === '')
      throw new LoginError(`the token has no claim "${subjectClaim}" that names its user`);
    const principal = principalFor(subjectPrefix + subject, 'the token');
    return { principal, expiresMs: (claims.exp! + clockSkewSeconds) * 1000 };
  }

  async #verify(host: string, key: string, token: string): Promise<JWTPayload> {
    const { issuer, audiences, algorithms, clockSkewSeconds: clockTolerance } = this.#config;
    const jose = await import('jose');
    try {
      // Outside the queue, where a provider that is slow would hold up passwords, too.
      const publicKey = await this.#keyFor(token, jose);
      const terms = {
        issuer,
        audience: [...audiences],
        algorithms: [...algorithms],
        clockTolerance,
        requiredClaims: ['exp'],
      };
      const verified = await this.#queue.run(host, key, () =>
        jose.jwtVerify(token, publicKey, {
          ...terms,
          currentDate: new Date(this.#parts.clock.wallMs()),
        }),
      );
      return verified.payload;
    } catch (error) {
      if (error instanceof ApiError) throw error;
      // The claims that a failure carries stay behind.
      if (error instanceof jose.errors.JWTExpired) throw new ExpiredToken('the token has expired');
      if (error instanceof jose.errors.JWTClaimValidationFailed)
        throw new LoginError(
          `the claim "${error.claim}" of the token is missing, or not as this cluster expects it`,
        );
      if (error instanceof jose.errors.JWSSignatureVerificationFailed)
        throw new LoginError('the signature of the token is wrong');
      throw new LoginError('the token is no signed JSON Web Token');
    }
  }

  async #keyFor(token: string, jose: typeof import('jose')): Promise<Key> {
    const { clock, logger } = this.#parts;
    const { algorithms, jwksUrl } = this.#config;
    const { alg = '', kid } = jose.decodeProtectedHeader(token);
    if (!algorithms.includes(alg))
      throw new LoginError(`a token must be signed with one of ${algorithms.join(', ')}`);
    const header = typeof kid === 'string' ? { alg, kid } : { alg };
    const name = JSON.stringify(header);
    if (clock.monotonicMs() < this.#pausedUntilMs) {
      // Any stranger can cause the pause, with a key that the broker has to ask for.
      const known = this.#found.get(name);
      if (known !== undefined && clock.monotonicMs() < known.untilMs) return known.key;
      throw keysUnavailable();
    }
    try {
      const key = await (await this.#keySet(jose))(header, { payload: '', signature: '' });
      this.#found.set(name, { key, untilMs: clock.monotonicMs() + RECHECK_MS });
      return key;
    } catch (err) {
      const { JWKSNoMatchingKey, JWKSMultipleMatchingKeys } = jose.errors;
      if (err instanceof JWKSNoMatchingKey || err instanceof JWKSMultipleMatchingKeys) {
        // The provider has withdrawn the key, or never had it.
        if (this.#found.get(name)) this.#found.set(name, { ...this.#found.get(name)!, untilMs: 0 });
        throw new LoginError('the "kid" of the token names no key of the provider');
      }
      if (clock.monotonicMs() >= this.#pausedUntilMs)
        logger.warn(
          { err, host: new URL(jwksUrl).host },
          'the keys of the OpenID provider cannot be read',
        );
      this.#pausedUntilMs = clock.monotonicMs() + PAUSE_MS;
      throw keysUnavailable();
    }
  }

  #keySet(jose: typeof import('jose')): Promise<JWTVerifyGetKey> {
    const { clock, files } = this.#parts;
    const url = new URL(this.#config.jwksUrl);
    if (url.protocol !== 'file:') {
      this.#keys ??= Promise.resolve(jose.createRemoteJWKSet(url, { cooldownDuration: PAUSE_MS }));
    } else if (clock.monotonicMs() >= this.#keysUntilMs) {
      this.#keysUntilMs = clock.monotonicMs() + PAUSE_MS;
      this.#keys = files
        .readFile(fileURLToPath(url))
        .then((bytes) => jose.createLocalJWKSet(JSON.parse(new TextDecoder().decode(bytes))));
    }
    return this.#keys!;
  }
}
