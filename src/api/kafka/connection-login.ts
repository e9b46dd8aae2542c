import { delay } from '../../base/env/abortable.ts';
import type { Clock, Timer, Timers } from '../../base/env/ports.ts';
import { unskippedMs } from '../../base/env/test-time.ts';
import { Errors, type ProtocolError } from '../../base/model/errors.ts';
import { type Refusal, refuse } from '../../base/model/refusal.ts';
import { type Login, LoginError, type Origin } from '../../core/login/login.ts';
import { type Logins, NO_LOGIN, type SaslExchange } from '../../core/login/logins.ts';
import type { KafkaConfig } from './kafka-config.ts';
import { outcomeOf } from './kafka-errors.ts';

/** The largest request of a client that has not logged in. */
export const MAX_LOGIN_BYTES: number = 64 * 1024;
const LOGIN_MS = 10_000;
/** Slows down whoever guesses passwords, or retries at once. */
const FAILURE_MS = 100;
const MIN_RENEWAL_INTERVAL_MS = 1_000;

/** What an API does that a client may use before it has logged in. */
export type LoginRole = 'versions' | 'sasl';

export interface ConnectionLoginDeps {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logins: Logins;
  readonly config: KafkaConfig;
  readonly origin: Origin;
  /** Ends the connection at once. */
  end(reason: string, detail: string): void;
  /** Ends the connection after the response to the request that runs. */
  endAfterResponses(reason: string, detail: string): void;
}

/**
 * The broker's next SASL message. A lifetime of 0 means that the login does not expire, or is not
 * complete.
 */
export interface SaslReply {
  readonly reply: Uint8Array;
  readonly lifetimeMs: number;
}

/**
 * Who the client of one connection is, and the steps of its SASL login. A step that returns null
 * gets no response: clients try again after a closed connection, but give up after any error code.
 */
export class ConnectionLogin {
  readonly #deps: ConnectionLoginDeps;
  #login: Login | undefined;
  #isSasl = false;
  #exchange: SaslExchange | undefined;
  #isRaw = false;
  #renewedMs = Number.NEGATIVE_INFINITY;
  #deadline: Timer | undefined;
  #unwatch: (() => void) | undefined;
  #isStopped = false;

  constructor(deps: ConnectionLoginDeps) {
    this.#deps = deps;
  }

  /** Undefined until the client has logged in. */
  get principal(): string | undefined {
    return this.#login?.principal;
  }

  /** How long the session lasts. A fetch must not wait for records beyond that. */
  get leftMs(): number {
    const expiresMs = this.#login?.expiresMs ?? Number.POSITIVE_INFINITY;
    if (expiresMs === Number.POSITIVE_INFINITY) return expiresMs;
    return Math.max(0, expiresMs - unskippedMs(this.#deps.clock));
  }

  /** After SaslHandshake 0, the SASL messages are frames without a header. */
  get expectsRawMessage(): boolean {
    return this.#isRaw && this.#exchange !== undefined;
  }

  /** Begins a connection of a SASL listener. */
  awaitSasl(): void {
    const { timers, end } = this.#deps;
    this.#isSasl = true;
    this.#deadline = timers.after(LOGIN_MS, () =>
      end('no login', `the client has not logged in within ${LOGIN_MS} ms`),
    );
  }

  /**
   * Begins any other connection.
   *
   * @param certificate in DER, if the TLS handshake has verified one
   */
  beginWithoutSasl(certificate: Uint8Array | undefined): void {
    const { logins, origin, end } = this.#deps;
    try {
      this.#hold(certificate ? logins.withCertificate(origin, certificate) : NO_LOGIN);
    } catch (error) {
      end('login failed', outcomeOf(error).detail);
    }
  }

  /** Why the connection must end in place of a request of this API, if so. */
  objectionTo(api: {
    readonly name: string;
    readonly role: LoginRole | undefined;
  }): string | undefined {
    const login = this.#login;
    if (login === undefined) {
      const isExpected = api.role === 'sasl' || (api.role === 'versions' && !this.#exchange);
      return isExpected ? undefined : `this listener needs a SASL login before ${api.name}`;
    }
    // As in Kafka, an idle connection outlasts its session, and can begin the next one.
    if (api.role === 'sasl' || this.leftMs > 0) return undefined;
    return Errors.LOGIN_EXPIRED.message;
  }

  /** Begins a login, or its renewal (KIP-368). The old login holds meanwhile. */
  handshake(
    mechanism: string,
    isRaw: boolean,
  ): { readonly error: ProtocolError; readonly mechanisms: readonly string[] } | null {
    const { clock, logins, origin, config, endAfterResponses } = this.#deps;
    if (!this.#isSasl) return { error: Errors.ILLEGAL_SASL_STATE, mechanisms: [] };
    const mechanisms = logins
      .mechanisms(origin)
      .filter((each) => config.saslMechanisms.includes(each));
    const isRenewal = this.#login !== undefined;
    if (this.#exchange !== undefined || (isRenewal && isRaw)) {
      endAfterResponses('login failed', 'SaslHandshake is not valid at this step of the login');
      return { error: Errors.ILLEGAL_SASL_STATE, mechanisms };
    }
    if (!mechanisms.includes(mechanism)) {
      endAfterResponses('login failed', `the client asks for another mechanism than ${mechanisms}`);
      return { error: Errors.UNSUPPORTED_SASL_MECHANISM, mechanisms };
    }
    if (isRenewal) {
      const nowMs = clock.monotonicMs();
      if (nowMs - this.#renewedMs < MIN_RENEWAL_INTERVAL_MS) {
        endAfterResponses('login failed', 'the client logs in again more than once a second');
        return null;
      }
      this.#renewedMs = nowMs;
    }
    this.#exchange = logins.sasl(origin, mechanism);
    this.#isRaw = isRaw;
    return { error: Errors.NONE, mechanisms };
  }

  /** Takes the client's next SASL message. */
  async authenticate(message: Uint8Array): Promise<SaslReply | Refusal | null> {
    if (!this.#isSasl) return refuse('ILLEGAL_SASL_STATE', 'this listener has no SASL login');
    if (this.#exchange === undefined)
      return await this.#fail(refuse('ILLEGAL_SASL_STATE', 'SaslHandshake must come first'));
    try {
      const { reply, login } = await this.#exchange(message);
      return { reply, lifetimeMs: login === undefined ? 0 : this.#complete(login) };
    } catch (error) {
      return await this.#fail(outcomeOf(error));
    }
  }

  stop(): void {
    this.#isStopped = true;
    this.#deadline?.cancel();
    this.#unwatch?.();
  }

  /** Returns the lifetime of the session. */
  #complete(login: Login): number {
    const { clock, config } = this.#deps;
    if (login.principal !== (this.principal ?? login.principal))
      throw new LoginError('a connection cannot log in again as another user');
    const nowMs = unskippedMs(clock);
    const longestMs = config.maxReauthMs || Number.POSITIVE_INFINITY;
    const expiresMs = Math.min(login.expiresMs, nowMs + longestMs);
    this.#exchange = undefined;
    this.#deadline?.cancel();
    this.#hold({ ...login, expiresMs });
    return Number.isFinite(expiresMs) ? Math.max(Math.floor(expiresMs - nowMs), 1) : 0;
  }

  #hold(login: Login): void {
    if (this.#isStopped) return;
    const { logins, end } = this.#deps;
    this.#unwatch?.();
    this.#login = login;
    // The expiry counts at the next request. The deletion of the user counts at once.
    const lasting = { ...login, expiresMs: Number.POSITIVE_INFINITY };
    this.#unwatch = logins.watch(lasting, ({ message }) => end('login ended', message));
  }

  async #fail({ error, detail }: Refusal): Promise<Refusal | null> {
    const { timers, endAfterResponses } = this.#deps;
    await delay(FAILURE_MS, timers);
    endAfterResponses('login failed', detail);
    // Only a new token helps, so the client must learn the reason.
    if (error === Errors.LOGIN_EXPIRED) return refuse('SASL_AUTHENTICATION_FAILED', detail);
    return error.retriable ? null : { error, detail };
  }
}
