import type { Timer } from '../../base/env/ports.ts';
import { unskippedMs } from '../../base/env/test-time.ts';
import { Errors } from '../../base/model/errors.ts';
import { rpcStatusOfError } from '../../base/rpc/error-message.ts';
import { RpcError } from '../../base/rpc/transport.ts';
import type { ClientEnv } from '../client-env.ts';
import { errorOfCall } from '../errors.ts';
import type { ClientLogger } from '../warnings.ts';

/** A token, and what brokers have said of it. */
export class Token {
  readonly #text: string;
  /** On the monotonic clock. Infinite if the token does not tell. */
  readonly expiresMs: number;
  /**
   * `doubted`: a broker has called the token before it expired, and none has taken this one yet.
   */
  state: 'good' | 'doubted' | 'expired' | 'hopeless';

  constructor(text: string, expiresMs: number, state: Token['state']) {
    this.#text = text;
    this.expiresMs = expiresMs;
    this.state = state;
  }

  get text(): string {
    return this.#text;
  }

  get isUsable(): boolean {
    return this.state === 'good' || this.state === 'doubted';
  }
}

/** Less than the time limit of the first call, so that the error names the cause. */
const FUNCTION_TIMEOUT_MS = 8_000;
/** The function is called again after this part of the time that the token has left. */
const RENEW_AT = 0.7;
const MIN_PAUSE_MS = 500;
/** By default a broker takes a token for this long after its expiry. */
const LEEWAY_MS = 30_000;

/** Keeps one token for all connections of a client, and gets the next one in time. */
export class TokenSource {
  readonly #give: () => string | Promise<string>;
  readonly #env: ClientEnv;
  readonly #logger: ClientLogger;
  readonly #listeners = new Set<() => void>();
  #current: Token | undefined;
  #asking: Promise<void> | undefined;
  #renewal: Timer | undefined;
  #limit: Timer | undefined;
  #hasWarned = false;
  #isClosed = false;

  constructor(give: () => string | Promise<string>, env: ClientEnv, logger: ClientLogger) {
    this.#give = give;
    this.#env = env;
    this.#logger = logger;
  }

  get current(): Token | undefined {
    return this.#current;
  }

  /** Calls `listener` whenever there is a new token. */
  onRenewed(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Calls the function, unless a call is under way. Rejects with `RpcError`. */
  renew(): Promise<void> {
    this.#asking ??= this.#ask().finally(() => {
      this.#asking = undefined;
      this.#plan();
    });
    return this.#asking;
  }

  close(): void {
    this.#isClosed = true;
    this.#renewal?.cancel();
    this.#limit?.cancel();
  }

  async #ask(): Promise<void> {
    const text = await this.#call();
    this.#hasWarned = false;
    const before = this.#current;
    if (before?.text === text && before.isUsable) return;
    const expiresMs = this.#env.clock.monotonicMs() + lifeOf(text, unskippedMs(this.#env.clock));
    this.#current = new Token(text, expiresMs, before?.isUsable === false ? 'doubted' : 'good');
    for (const listener of this.#listeners) listener();
  }

  async #call(): Promise<string> {
    const late = Promise.withResolvers<never>();
    this.#limit = this.#env.timers.after(FUNCTION_TIMEOUT_MS, () =>
      late.reject(tokenFailure(`has not returned within ${FUNCTION_TIMEOUT_MS / 1000} s`)),
    );
    const given = (async () => await this.#give())().catch((cause) => {
      throw tokenFailure(`has failed: ${cause?.message ?? cause}`, cause);
    });
    const text: unknown = await Promise.race([given, late.promise]).finally(() =>
      this.#limit?.cancel(),
    );
    // A token that was read from a file often ends with a line break.
    if (typeof text === 'string' && /^[\w.~+/-]+=*$/.test(text.trim())) return text.trim();
    throw tokenFailure('must return the token alone, as a text without "Bearer"');
  }

  #plan(): void {
    this.#renewal?.cancel();
    if (this.#isClosed || !this.#current?.isUsable) return;
    const restMs = this.#current.expiresMs - this.#env.clock.monotonicMs();
    if (!Number.isFinite(restMs) || restMs < -LEEWAY_MS) return;
    this.#renewal = this.#env.timers.after(
      Math.max(MIN_PAUSE_MS, Math.abs(restMs) * RENEW_AT),
      () => {
        this.renew().catch((error: unknown) => {
          const err = errorOfCall(error, 'no new token');
          if (!this.#hasWarned) this.#logger.warn({ err }, 'the client goes on with its old token');
          this.#hasWarned = true;
        });
      },
    );
    this.#renewal.unref();
  }
}

export const tokenFailure = (what: string, cause?: Error): RpcError =>
  new RpcError({
    ...rpcStatusOfError(Errors.SASL_AUTHENTICATION_FAILED, `the function \`auth.token\` ${what}`),
    neverSent: true,
    ...(cause === undefined ? {} : { cause }),
  });

/**
 * The milliseconds that a token has left. Its whole life counts where this machine's clock is
 * clearly wrong.
 */
function lifeOf(token: string, nowMs: number): number {
  try {
    const { exp, iat } = JSON.parse(Buffer.from(token.split('.')[1]!, 'base64url').toString());
    const known = [exp * 1000 - nowMs, (exp - iat) * 1000].filter((ms) => ms > 0);
    return Math.min(...known);
  } catch {
    return Number.POSITIVE_INFINITY;
  }
}
