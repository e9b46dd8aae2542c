import { isScram, SCRAM_MECHANISMS, type ScramMechanism } from '../../base/codec/scram.ts';
import type { Timer } from '../../base/env/ports.ts';
import { unskippedMs } from '../../base/env/test-time.ts';
import { ANONYMOUS } from '../../base/model/caller.ts';
import { ApiError, Errors } from '../../base/model/errors.ts';
import { isLoopback } from '../../base/model/hosts.ts';
import type { AuditLog } from '../../base/telemetry/audit-log.ts';
import { principalMapper } from './certificates.ts';
import { CheckQueue } from './check-queue.ts';
import type { KeyDeps } from './issuer-keys.ts';
import { type Login, LoginError, type Origin } from './login.ts';
import type { LoginConfig } from './login-config.ts';
import { type PasswordDeps, Passwords } from './passwords.ts';
import { readBearer, readPlain, textOf } from './sasl-messages.ts';
import { ScramExchange } from './scram-exchange.ts';
import { Tokens } from './tokens.ts';

/** What logins need to know of the rules of access. */
export interface AccessState {
  readonly mode: 'off' | 'audit' | 'enforce';
  /** Set while the broker may have missed a revocation. */
  readonly staleness: ApiError | undefined;
  /** Calls `listener` when one of these changes, or a user. The returned function removes it. */
  onChange(listener: () => void): () => void;
}

export interface LoginDeps extends PasswordDeps, KeyDeps {
  readonly audit: Pick<AuditLog, 'record'>;
  readonly access: AccessState;
}

/**
 * Takes the client's next message. The last step has the login. After it, and after a rejection,
 * all steps fail.
 */
export type SaslExchange = (
  message: Uint8Array,
) => Promise<{ readonly reply: Uint8Array; readonly login?: Login }>;

/** A caller who has proved nothing. */
export const NO_LOGIN: Login = { principal: ANONYMOUS, expiresMs: Number.POSITIVE_INFINITY };

type Claims = Readonly<Record<string, unknown>>;

const NOTHING = new Uint8Array(0);

/**
 * All ways to log in, for all listeners. Each attempt goes into the audit log. A failure is an
 * `ApiError`: SASL_AUTHENTICATION_FAILED, or one that clients retry. It never falls back to
 * `NO_LOGIN`.
 */
export class Logins {
  readonly #deps: LoginDeps;
  readonly #passwords: Passwords;
  readonly #tokens: Tokens;
  readonly #principalOf: (certificate: Uint8Array) => string;

  constructor(config: LoginConfig, deps: LoginDeps) {
    this.#deps = deps;
    const queue = new CheckQueue(deps);
    this.#passwords = new Passwords(deps, queue);
    this.#tokens = new Tokens(config, deps, queue);
    this.#principalOf = principalMapper(config.principalRules, config.subjectFormat);
  }

  /** False in an open cluster, which has no use for a password or token. */
  get isSetUp(): boolean {
    const { access, image } = this.#deps;
    return access.mode !== 'off' || this.#tokens.isOn || image().access.users.size > 0;
  }

  withPassword(origin: Origin, name: string, password: string): Promise<Login> {
    return this.#attempt(origin, 'password', () => this.#password(origin, name, password));
  }

  withToken(origin: Origin, token: string): Promise<Login> {
    return this.#attempt(origin, 'token', () => this.#token(origin, token));
  }

  /**
   * For the claims of an ID token that the caller has verified. They name the user as a token's do.
   *
   * @param claims a promise that rejects with `LoginError` puts the failure into the audit log
   */
  withClaims(origin: Origin, claims: Claims | Promise<Claims>): Promise<Login> {
    return this.#attempt(origin, 'OpenID Connect', async () => this.#tokens.loginOf(await claims));
  }

  /** @param certificate in DER. The TLS handshake must have verified it. */
  withCertificate(origin: Origin, certificate: Uint8Array): Login {
    // A cluster that only requires certificates has no use for their names.
    const isQuiet = this.#deps.access.mode === 'off';
    try {
      const login = { ...NO_LOGIN, principal: this.#principalOf(certificate) };
      this.#tokens.checkNotReserved(login.principal);
      return isQuiet ? login : this.#passed(origin, 'certificate', login);
    } catch (error) {
      throw this.#failed(origin, 'certificate', error);
    }
  }

  /** The SASL mechanisms that a client may use on this connection. */
  mechanisms(origin: Origin): string[] {
    if (!isPrivate(origin)) return [...SCRAM_MECHANISMS];
    return [...SCRAM_MECHANISMS, 'PLAIN', ...(this.#tokens.isOn ? ['OAUTHBEARER'] : [])];
  }

  /** @param mechanism one of `mechanisms` */
  sasl(origin: Origin, mechanism: string): SaslExchange {
    let step: ((message: string) => Step | Promise<Step>) | undefined = isScram(mechanism)
      ? (message) => this.#scram(mechanism, message)
      : (message) =>
          mechanism === 'PLAIN' ? this.#plain(origin, message) : this.#bearer(origin, message);
    return async (message) => {
      const current = step;
      step = undefined;
      if (current === undefined)
        throw new ApiError(Errors.ILLEGAL_SASL_STATE, 'this login has ended');
      try {
        const { reply, login, next } = await current(textOf(message));
        step = next;
        const bytes = reply === undefined ? NOTHING : new TextEncoder().encode(reply);
        return login === undefined
          ? { reply: bytes }
          : { reply: bytes, login: this.#passed(origin, mechanism, login) };
      } catch (error) {
        throw this.#failed(origin, mechanism, error);
      }
    };
  }

  /**
   * Why a login does not hold now: it has expired, its user is deleted, the password behind a
   * cookie has changed, or the broker's metadata are stale.
   *
   * @param isNeeded whether `NO_LOGIN` is refused while rights are enforced, in place of being
   *   checked as a principal
   */
  whyEnded(login: Login, isNeeded = false): ApiError | undefined {
    const { access, clock, image } = this.#deps;
    const { user, expiresMs, storedKey } = login;
    if (login === NO_LOGIN && isNeeded && access.mode === 'enforce')
      return new LoginError(
        'this cluster needs a login: give a user name and password, a token, or a client certificate',
      );
    const present = user && image().access.users.get(user.name);
    if (user !== undefined && present?.userId !== user.userId)
      return new LoginError(`user ${JSON.stringify(user.name)} has been deleted`, login.principal);
    if (storedKey && Buffer.compare(storedKey, present!.verifiers[0]!.storedKey) !== 0)
      return new LoginError('the password has changed', login.principal);
    if (unskippedMs(clock) >= expiresMs) return new ApiError(Errors.LOGIN_EXPIRED);
    return access.staleness;
  }

  /**
   * Calls `onEnd` once, when `whyEnded` has a reason, and never inside this call. The result stops
   * the watch.
   */
  watch(login: Login, onEnd: (reason: ApiError) => void, isNeeded = false): () => void {
    const { access, clock, timers } = this.#deps;
    let timer: Timer | undefined;
    const stop = (): void => {
      timer?.cancel();
      unlisten();
    };
    const arm = (): void => {
      const restMs = this.whyEnded(login, isNeeded) ? 0 : login.expiresMs - unskippedMs(clock);
      if (Number.isFinite(restMs)) timer = timers.after(restMs, look);
    };
    const look = (): void => {
      timer?.cancel();
      const reason = this.whyEnded(login, isNeeded);
      if (reason === undefined) {
        arm();
        return;
      }
      stop();
      onEnd(reason);
    };
    const unlisten = access.onChange(look);
    arm();
    return stop;
  }

  #scram(mechanism: ScramMechanism, first: string): Step {
    const { image, random } = this.#deps;
    const nonce = Buffer.from(random.bytes(18)).toString('hex');
    const exchange = new ScramExchange(image(), mechanism, first, nonce);
    const next = (last: string): Step => {
      const { login, serverFinal } = exchange.finish(image(), last);
      return { login, reply: serverFinal };
    };
    return { reply: exchange.serverFirst, next };
  }

  async #plain(origin: Origin, message: string): Promise<Step> {
    const { name, password } = readPlain(message);
    return { login: await this.#password(origin, name, password) };
  }

  async #bearer(origin: Origin, message: string): Promise<Step> {
    const { token, authorizationId } = readBearer(message);
    const login = await this.#token(origin, token);
    if (
      authorizationId === undefined ||
      authorizationId === this.#tokens.subjectOf(login.principal)
    )
      return { login };
    throw new LoginError('a user cannot log in as another one', login.principal);
  }

  #password(origin: Origin, name: string, password: string): Promise<Login> {
    checkPrivate(origin, 'a password');
    return this.#passwords.check(origin, name, password);
  }

  #token(origin: Origin, token: string): Promise<Login> {
    checkPrivate(origin, 'a token');
    return this.#tokens.check(origin.host, token);
  }

  async #attempt(origin: Origin, mechanism: string, check: () => Promise<Login>): Promise<Login> {
    try {
      return this.#passed(origin, mechanism, await check());
    } catch (error) {
      throw this.#failed(origin, mechanism, error);
    }
  }

  #passed({ host, listener }: Origin, mechanism: string, login: Login): Login {
    const ended = this.whyEnded(login);
    if (ended !== undefined) throw ended;
    this.#deps.audit.record({
      event: 'login',
      principal: login.principal,
      host,
      listener,
      mechanism,
      outcome: 'ok',
    });
    return login;
  }

  #failed({ host, listener }: Origin, mechanism: string, error: unknown): unknown {
    if (!(error instanceof ApiError)) return error;
    // With stale metadata a right password may look wrong, and the client should try another
    // broker.
    const told = this.#deps.access.staleness ?? error;
    const principal = told instanceof LoginError ? told.principal : undefined;
    const failure = { outcome: told.error.name, reason: told.message };
    this.#deps.audit.record({ event: 'login', principal, host, listener, mechanism, ...failure });
    return told;
  }
}

interface Step {
  readonly reply?: string;
  readonly login?: Login;
  readonly next?: (message: string) => Step;
}

/** A sidecar counts: it ends the TLS of its mesh, and its address gives the caller no right. */
const isPrivate = ({ host, isEncrypted }: Origin): boolean =>
  isEncrypted || host === '' || isLoopback(host);

function checkPrivate(origin: Origin, secret: string): void {
  if (!isPrivate(origin)) throw new LoginError(`${secret} from another machine needs TLS`);
}
