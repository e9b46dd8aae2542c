import { ApiError, Errors } from '../../base/model/errors.ts';
import { RecentMap } from '../../base/model/recent-map.ts';
import { hostOf } from '../../base/rpc/callers.ts';
import type { Admission, Connection, Credentials, OnRefused } from '../../base/rpc/transport.ts';
import { ExpiredToken, type Login, LoginError, type Origin } from '../../core/login/login.ts';
import { type Logins, NO_LOGIN } from '../../core/login/logins.ts';
import { readAuthorization } from './authorization.ts';
import { MAX_CALL_WAIT_MS, Throttle, type ThrottleDeps } from './throttle.ts';

export interface LoginGateDeps extends ThrottleDeps {
  readonly logins: Logins;
  readonly onRefused: OnRefused;
  /** For the audit log; `grpc` if left out. */
  readonly listener?: Origin['listener'];
}

interface KnownConnection {
  readonly origin: Origin;
  /** Set while the connection waits for `connection_creation_rate`. */
  pendingAdmission?: Promise<void> | undefined;
  /** The outcome of its certificate. */
  login?: Login | LoginError;
}

const MAX_RENEWALS = 40_000;
const MAX_LOGIN_ID = 64;

/** Finds out who makes a call, before the call is read. */
export class LoginGate {
  readonly #demandsLogin: boolean;
  readonly #deps: LoginGateDeps;
  readonly #connections = new WeakMap<Connection, KnownConnection>();
  /** The login that lasts longest, by address, principal and login id. */
  readonly #renewals = new RecentMap<string, Login>(MAX_RENEWALS);

  /** @param demandsLogin whether a call without a login is refused in every mode */
  constructor(demandsLogin: boolean, deps: LoginGateDeps) {
    this.#demandsLogin = demandsLogin;
    this.#deps = deps;
  }

  /** Fails with an `ApiError`. A call without a password or token does not wait for a promise. */
  admit(call: Credentials): Admission | Promise<Admission> {
    const known = this.#connections.get(call.connection) ?? this.#connected(call);
    if (known.pendingAdmission !== undefined)
      return known.pendingAdmission.then(() => this.admit(call));
    // A cluster without users may stand behind a proxy that passes on its own header.
    const isWanted =
      this.#deps.logins.isSetUp ||
      (this.#demandsLogin && call.connection.certificate === undefined);
    if (call.authorization !== undefined && isWanted) return this.#withHeader(call, known.origin);
    try {
      return this.#admitted(call, known.origin, this.#ofConnection(call.connection, known));
    } catch (error) {
      throw this.#noted(call, error);
    }
  }

  #connected({ connection, peer }: Credentials): KnownConnection {
    const host = hostOf(peer);
    const client = { principal: NO_LOGIN.principal, clientId: '', host };
    // A flood would otherwise leave a debt, and a timer for each connection, for as long as it
    // likes.
    if (this.#deps.quotas.charge(client, 'connection_creation_rate', 0) > MAX_CALL_WAIT_MS)
      throw new ApiError(
        Errors.THROTTLING_QUOTA_EXCEEDED,
        `${host} is over its connection_creation_rate`,
      );
    const known: KnownConnection = {
      origin: {
        host,
        listener: this.#deps.listener ?? 'grpc',
        isEncrypted: connection.isEncrypted,
      },
    };
    this.#connections.set(connection, known);
    const pendingAdmission = Promise.withResolvers<void>();
    const onFree = (): void => {
      known.pendingAdmission = undefined;
      pendingAdmission.resolve();
    };
    const throttle = new Throttle(client, 'connection_creation_rate', this.#deps, { onFree });
    throttle.charge(1);
    if (throttle.isWaiting) known.pendingAdmission = pendingAdmission.promise;
    return known;
  }

  #ofConnection({ certificate, certificateProblem }: Connection, known: KnownConnection): Login {
    if (certificateProblem !== undefined)
      throw new LoginError(`the client certificate is not valid: ${certificateProblem}`);
    if (certificate === undefined) return NO_LOGIN;
    if (known.login instanceof LoginError) throw known.login;
    try {
      known.login ??= this.#deps.logins.withCertificate(known.origin, certificate);
      return known.login;
    } catch (error) {
      if (error instanceof LoginError) known.login = error;
      throw error;
    }
  }

  async #withHeader(call: Credentials, origin: Origin): Promise<Admission> {
    const { logins } = this.#deps;
    try {
      const secret = readAuthorization(call.authorization!);
      const login = await ('token' in secret
        ? logins.withToken(origin, secret.token)
        : logins.withPassword(origin, secret.name, secret.password));
      return this.#admitted(call, origin, login);
    } catch (error) {
      if (error instanceof ExpiredToken) throw new ApiError(Errors.LOGIN_EXPIRED);
      throw this.#noted(call, error);
    }
  }

  #noted({ peer }: Credentials, error: unknown): unknown {
    if (error instanceof LoginError) this.#deps.onRefused('login', peer, error.message);
    return error;
  }

  #admitted(call: Credentials, { host }: Origin, first: Login): Admission {
    const { logins } = this.#deps;
    if (first === NO_LOGIN && this.#demandsLogin)
      throw new LoginError(
        'this listener needs a login: give a user name and password, a token, or a client certificate',
      );
    const refusal = logins.whyEnded(first, true);
    if (refusal !== undefined) throw refusal;
    const newest = this.#renewable(call, host, first);
    // A client whose header was ignored has had no chance to log in.
    const told = (reason: ApiError): ApiError =>
      first === NO_LOGIN && call.authorization !== undefined && reason instanceof LoginError
        ? new ApiError(Errors.LOGIN_EXPIRED, 'the cluster checks logins now; call again')
        : reason;
    return {
      principal: first.principal,
      clientId: call.clientId ?? '',
      host,
      whyEnded() {
        const reason = logins.whyEnded(newest(), true);
        return reason && told(reason);
      },
      watch(onEnd) {
        const watch = (login: Login): (() => void) =>
          logins.watch(
            login,
            (reason) => {
              if (newest().expiresMs > login.expiresMs) stop = watch(newest());
              else onEnd(told(reason));
            },
            true,
          );
        let stop = watch(first);
        return () => stop();
      },
    };
  }

  /**
   * Returns the function that gives the newest login of this client. A stream that went on under a
   * new token spares a worker the loss of its jobs.
   */
  #renewable({ loginId }: Credentials, host: string, login: Login): () => Login {
    if (loginId === undefined || !Number.isFinite(login.expiresMs)) return () => login;
    const key = JSON.stringify([host, login.principal, loginId.slice(0, MAX_LOGIN_ID)]);
    const newest = (): Login => {
      const other = this.#renewals.get(key);
      return other !== undefined && other.expiresMs > login.expiresMs ? other : login;
    };
    this.#renewals.set(key, newest());
    return newest;
  }
}
