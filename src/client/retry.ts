import { delay } from '../base/env/abortable.ts';
import { type Backoff, backoffMs } from '../base/env/backoff.ts';
import type { Env } from '../base/env/ports.ts';
import { BETWEEN_ATTEMPTS } from './backoff.ts';

/** A broker that lags may not know a new topic or queue yet, so its word is not final at once. */
export const UNKNOWN_TOPIC_MAX_WAIT_MS: number = 3000;

/**
 * Decides when an unknown topic, partition or queue is final. The wait begins with the first such
 * answer, so an outage before it does not use the wait up.
 */
export class UnknownWait {
  #sinceMs: number | undefined;

  /** Any other outcome than "unknown" starts the wait again. */
  isOver(isUnknown: boolean, nowMs: number): boolean {
    this.#sinceMs = isUnknown ? (this.#sinceMs ?? nowMs) : undefined;
    return nowMs - (this.#sinceMs ?? nowMs) >= UNKNOWN_TOPIC_MAX_WAIT_MS;
  }
}

type RetryEnv = Pick<Env, 'clock' | 'timers' | 'random'>;

export interface RetryLimits {
  /** Without it there is always time for another attempt. */
  readonly timeoutMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

/**
 * The attempts of one call: their pauses, and when the last one has come.
 *
 *     for (const retry = new Retry(env, limits); ; await retry.pause())
 */
export class Retry {
  /** Counted from 0. */
  attempt = 0;
  readonly #env: RetryEnv;
  readonly #limits: RetryLimits;
  readonly #backoff: Backoff;
  readonly #startMs: number;
  #pauseMs: number | undefined;
  readonly #unknown = new UnknownWait();

  constructor(env: RetryEnv, limits: RetryLimits = {}, backoff: Backoff = BETWEEN_ATTEMPTS) {
    this.#env = env;
    this.#limits = limits;
    this.#backoff = backoff;
    this.#startMs = env.clock.monotonicMs();
  }

  get waitedMs(): number {
    return this.#env.clock.monotonicMs() - this.#startMs;
  }

  /** The time limit for this attempt; at least 1. */
  get leftMs(): number {
    return Math.max(1, (this.#limits.timeoutMs ?? Number.POSITIVE_INFINITY) - this.waitedMs);
  }

  /** The pause after this attempt. */
  get pauseMs(): number {
    this.#pauseMs ??= backoffMs(this.#backoff, this.attempt, this.#env.random);
    return this.#pauseMs;
  }

  set pauseMs(ms: number) {
    this.#pauseMs = ms;
  }

  /** Whether the time would be over after the pause. */
  get isLast(): boolean {
    return this.waitedMs + this.pauseMs >= (this.#limits.timeoutMs ?? Number.POSITIVE_INFINITY);
  }

  /** Notes whether this attempt has found its topic or queue unknown. True once that is final. */
  staysUnknown(isUnknown: boolean): boolean {
    return this.#unknown.isOver(isUnknown, this.waitedMs);
  }

  /** Goes on to the next attempt, and returns the pause for a caller that waits by itself. */
  next(): number {
    const { pauseMs } = this;
    this.#pauseMs = undefined;
    this.attempt++;
    return pauseMs;
  }

  /** Waits for the next attempt. Rejects when the signal aborts. */
  pause(): Promise<void> {
    return delay(this.next(), this.#env.timers, this.#limits.signal);
  }
}
