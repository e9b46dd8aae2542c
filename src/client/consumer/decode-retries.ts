import type { Backoff } from '../../base/env/backoff.ts';
import type { Warning } from '../../base/model/client-warnings.ts';
import { onceEvery } from '../../base/telemetry/once-every.ts';
import type { RecordPlace } from '../api/records.ts';
import type { ClientEnv } from '../client-env.ts';
import { milliseconds } from '../options.ts';
import { Retry } from '../retry.ts';
import { TransientFailure } from '../serializer.ts';
import type { ClientLogger } from '../warnings.ts';
import { SLOW_DECODE, SLOW_DECODE_MS } from '../watched-decoder.ts';

/** The longest pause is also how long a reader that was stopped takes to notice. */
const BACKOFF: Backoff = { firstMs: 100, maxMs: 1_000 };
const BETWEEN_WARNINGS_MS = 10_000;

/** A record that is being deserialized. */
interface Pending {
  readonly place: RecordPlace;
  readonly isWanted: () => boolean;
  readonly reject: (error: unknown) => void;
  waitedMs: number;
}

export interface Attempts<T> {
  readonly place: RecordPlace;
  decode(): Promise<T>;
  isWanted(): boolean;
  /**
   * Such records become unreadable in the order of their partition, and only one of all in each
   * `decodeRetryMs`. An outage then skips no more records because many were being decoded.
   */
  readonly isSerial?: boolean;
}

/** Retries a reader's asynchronous deserializer, so that a short outage makes no record unreadable. */
export class DecodeRetries {
  readonly #timeoutMs: number;
  readonly #env: ClientEnv;
  readonly #logger: ClientLogger;
  readonly #mayWarn: (message: string) => boolean;
  readonly #pending = new Set<Pending>();
  #isCheckDue = false;
  /** The serial records that are being retried. */
  readonly #failing = new Set<RecordPlace>();
  #lastGivenUpMs = Number.NEGATIVE_INFINITY;

  constructor(
    { decodeRetryMs = 30_000 }: { readonly decodeRetryMs?: number },
    env: ClientEnv,
    logger: ClientLogger,
  ) {
    this.#timeoutMs = milliseconds('decodeRetryMs', decodeRetryMs, 0);
    this.#env = env;
    this.#logger = logger;
    this.#mayWarn = onceEvery(BETWEEN_WARNINGS_MS, env.clock);
  }

  /**
   * Waits for the first attempt, and retries. Rejects if the deserializer's error is final, the time
   * is over, or the record is no longer wanted.
   */
  async after<T>(first: Promise<T>, attempts: Attempts<T>): Promise<T> {
    try {
      return await this.#watch(first, attempts);
    } catch (failure) {
      if (attempts.isSerial) this.#failing.add(attempts.place);
      return await this.#retry(failure, attempts);
    } finally {
      this.#failing.delete(attempts.place);
    }
  }

  /** For a record whose own time is over. True counts as given up. */
  #claimGiveUp({ place, isSerial }: Attempts<unknown>): boolean {
    if (!isSerial || this.#timeoutMs === 0) return true;
    const nowMs = this.#env.clock.monotonicMs();
    if (nowMs - this.#lastGivenUpMs < this.#timeoutMs) return false;
    for (const { topic, partition, offset } of this.#failing)
      if (topic === place.topic && partition === place.partition && offset < place.offset)
        return false;
    this.#lastGivenUpMs = nowMs;
    return true;
  }

  /** A promise that never settles must neither go unnoticed, nor keep a reader from ending. */
  async #watch<T>(attempt: Promise<T>, { place, isWanted }: Attempts<T>): Promise<T> {
    const { promise, resolve, reject } = Promise.withResolvers<T>();
    const pending = { place, isWanted, reject, waitedMs: 0 };
    attempt.then(resolve, reject);
    this.#pending.add(pending);
    this.#checkLater();
    try {
      return await promise;
    } finally {
      this.#pending.delete(pending);
    }
  }

  /** All records share one timer. */
  #checkLater(): void {
    if (this.#isCheckDue || this.#pending.size === 0) return;
    this.#isCheckDue = true;
    const timer = this.#env.timers.after(BACKOFF.maxMs, () => {
      this.#isCheckDue = false;
      for (const pending of this.#pending) {
        pending.waitedMs += BACKOFF.maxMs;
        if (!pending.isWanted()) pending.reject(new Error('the record is no longer wanted'));
        else if (pending.waitedMs > SLOW_DECODE_MS) this.#warn(SLOW_DECODE, pending.place);
      }
      this.#checkLater();
    });
    timer.unref();
  }

  #warn(message: Warning, { topic, partition, offset }: RecordPlace, err?: unknown): void {
    if (this.#mayWarn(message)) this.#logger.warn({ err, topic, partition, offset }, message);
  }

  async #retry<T>(first: unknown, attempts: Attempts<T>): Promise<T> {
    const { place, decode, isWanted } = attempts;
    const retry = new Retry(this.#env, { timeoutMs: this.#timeoutMs }, BACKOFF);
    const message = 'a record cannot be deserialized, and is retried (decodeRetryMs)';
    let failure = first;
    while (failure instanceof TransientFailure) {
      const err = failure.cause;
      if (!isWanted() || (retry.isLast && this.#claimGiveUp(attempts))) throw err;
      this.#warn(message, place, err);
      await retry.pause();
      if (!isWanted()) throw err;
      try {
        return await this.#watch(decode(), attempts);
      } catch (error) {
        failure = error;
      }
    }
    throw failure;
  }
}
