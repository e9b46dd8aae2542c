import { createHash } from 'node:crypto';
import type { JWTPayload } from 'jose';
import { unskippedMs } from '../../base/env/test-time.ts';
import { ApiError } from '../../base/model/errors.ts';
import { RecentMap } from '../../base/model/recent-map.ts';
import type { CheckQueue } from './check-queue.ts';
import { IssuerKeys, type KeyDeps } from './issuer-keys.ts';
import { ExpiredToken, type Login, LoginError, principalFor } from './login.ts';
import { type IssuerConfig, type LoginConfig, loginSettings } from './login-config.ts';

const MAX_TOKEN = 16 * 1024;
const MAX_REMEMBERED = 20_000;

interface Passed {
  readonly login: Login;
  /** The token is checked again then, as its key may have been withdrawn. */
  readonly untilMs: number;
}

const wrongClaim = (claim: string): LoginError =>
  new LoginError(`the claim "${claim}" of the token is missing, or not as this cluster expects it`);

/**
 * Checks the tokens of OpenID providers. A token only chooses among the issuers of the settings,
 * which say where the keys come from.
 */
export class Tokens {
  readonly #config: LoginConfig;
  readonly #deps: KeyDeps;
  readonly #queue: CheckQueue;
  /** By `iss`. */
  readonly #issuers = new Map<unknown, { config: IssuerConfig; keys: IssuerKeys }>();
  /** By the hash of the token. */
  readonly #passed = new RecentMap<string, Passed>(MAX_REMEMBERED);

  constructor(config: LoginConfig, deps: KeyDeps, queue: CheckQueue) {
    this.#config = config;
    this.#deps = deps;
    this.#queue = queue;
    for (const each of [config, ...(config.moreIssuers ?? [])])
      if (each.jwksUrl !== '')
        this.#issuers.set(each.issuer, { config: each, keys: new IssuerKeys(each, deps) });
  }

  get isOn(): boolean {
    return this.#issuers.size > 0;
  }

  /** Rejects with `LoginError`, or with an error that clients retry. */
  async check(host: string, token: string): Promise<Login> {
    if (!this.isOn)
      throw new LoginError(
        `this cluster takes no tokens, as ${loginSettings.jwksUrl.key} is not set`,
      );
    if (token.length > MAX_TOKEN)
      throw new LoginError(`a token has at most ${MAX_TOKEN} characters`);
    const hash = createHash('sha256').update(token).digest('base64');
    const known = this.#passed.get(hash);
    if (known !== undefined && unskippedMs(this.#deps.clock) < known.untilMs) return known.login;
    const jose = await import('jose');
    const passed = await this.#verify(host, hash, token, jose).catch((error: unknown) => {
      throw refusalFor(error, jose);
    });
    this.#passed.set(hash, passed);
    return passed.login;
  }

  /** The login for claims that are verified. @throws LoginError */
  loginOf(claims: JWTPayload): Login {
    // The provider of the console need not be an issuer of tokens.
    const issuer = this.#issuers.get(claims.iss)?.config ?? this.#config;
    const { subjectClaim, subjectPrefix, clockSkewSeconds } = issuer;
    const subject = claims[subjectClaim];
    if (typeof subject !== 'string' || subject === '')
      throw new LoginError(`the token has no claim "${subjectClaim}" that names its user`);
    // Many providers let people enter any `email` or `phone_number`, and tell in a second claim
    // whether it is theirs (OpenID Connect Core 5.1). Some write that claim as a string.
    const verified = claims[`${subjectClaim}_verified`];
    if (verified !== undefined && verified !== true && verified !== 'true')
      throw new LoginError(
        `the token's "${subjectClaim}_verified" is not true; confirm the ${subjectClaim} at the provider, and log in again`,
      );
    const principal = principalFor(subjectPrefix + subject, 'the token');
    if (issuer === this.#config) this.checkNotReserved(principal);
    return { principal, expiresMs: (claims.exp! + clockSkewSeconds) * 1000 };
  }

  /** The name that the principal of a token has at its issuer. */
  subjectOf(principal: string): string {
    const { subjectPrefix } = this.#ownerOf(principal) ?? this.#config;
    return principal.slice(`User:${subjectPrefix}`.length);
  }

  /** @throws LoginError if the principal belongs to an issuer of the file */
  checkNotReserved(principal: string): void {
    const owner = this.#ownerOf(principal);
    if (owner !== undefined)
      throw new LoginError(`names that begin with ${owner.subjectPrefix} belong to another issuer`);
  }

  #ownerOf(principal: string): IssuerConfig | undefined {
    return this.#config.moreIssuers?.find(({ subjectPrefix }) =>
      principal.startsWith(`User:${subjectPrefix}`),
    );
  }

  async #verify(host: string, hash: string, token: string, jose: Jose): Promise<Passed> {
    const { clock } = this.#deps;
    const found = this.#issuers.get(jose.decodeJwt(token).iss);
    if (found === undefined) throw wrongClaim('iss');
    const { issuer, audiences, algorithms, clockSkewSeconds } = found.config;
    const { alg = '', kid } = jose.decodeProtectedHeader(token);
    if (!algorithms.includes(alg))
      throw new LoginError(`a token must be signed with one of ${algorithms.join(', ')}`);
    // Outside the queue, where a provider that is slow would hold up passwords, too.
    const publicKey = await found.keys.keyFor(typeof kid === 'string' ? { alg, kid } : { alg });
    const recheckMs = unskippedMs(clock) + found.keys.trustMs;
    const claims = await this.#queue.run(host, hash, async () => {
      const { payload } = await jose.jwtVerify(token, publicKey, {
        issuer,
        algorithms: [...algorithms],
        clockTolerance: clockSkewSeconds,
        requiredClaims: ['exp'],
        currentDate: new Date(unskippedMs(clock)),
      });
      // The access tokens of Amazon Cognito have no audience, and name their client instead.
      const claim = !('aud' in payload) && 'client_id' in payload ? 'client_id' : 'aud';
      if (!audiences.some((each) => [payload[claim]].flat().includes(each)))
        throw wrongClaim(claim);
      return payload;
    });
    const login = this.loginOf(claims);
    return { login, untilMs: Math.min(login.expiresMs, recheckMs) };
  }
}

type Jose = typeof import('jose');

/** The claims that a failure carries stay behind. */
function refusalFor(error: unknown, { errors }: Jose): ApiError {
  if (error instanceof ApiError) return error;
  if (error instanceof errors.JWTExpired) return new ExpiredToken('the token has expired');
  if (error instanceof errors.JWTClaimValidationFailed) return wrongClaim(error.claim);
  if (error instanceof errors.JWSSignatureVerificationFailed)
    return new LoginError('the signature of the token is wrong');
  return new LoginError('the token is not a signed JSON Web Token');
}
