import type { Backoff } from '../../env/backoff.ts';
import type { Logger } from '../../telemetry/logger.ts';
import { onceEvery } from '../../telemetry/once-every.ts';
import type { RecordPlace } from '../api/records.ts';
import type { ClientEnv } from '../client-env.ts';
import { milliseconds } from '../options.ts';
import { Retry } from '../retry.ts';
import { TransientFailure } from '../serializer.ts';

/** The longest pause is also how long a reader that was stopped takes to notice. */
const BACKOFF: Backoff = { firstMs: 100, maxMs: 1_000 };
const BETWEEN_WARNINGS_MS = 10_000;

/** Retries a reader's asynchronous deserializer, so that a short outage makes no record unreadable. */
export class DecodeRetries {
  readonly #timeoutMs: number;
  readonly #env: ClientEnv;
  readonly #logger: Logger;
  readonly #mayWarn: (message: string) => boolean;

  constructor(
    { decodeRetryMs = 30_000 }: { readonly decodeRetryMs?: number },
    env: ClientEnv,
    logger: Logger,
  ) {
    this.#timeoutMs = milliseconds('decodeRetryMs', decodeRetryMs, 0);
    this.#env = env;
    this.#logger = logger;
    this.#mayWarn = onceEvery(BETWEEN_WARNINGS_MS, env.clock);
  }

  /**
   * Continues after the first attempt has failed. Rejects with the deserializer's own error if that
   * is final, the time is over, or the record is no longer wanted.
   */
  async after<T>(
    first: unknown,
    { topic, partition, offset }: RecordPlace,
    decode: () => Promise<T>,
    isWanted: () => boolean,
  ): Promise<T> {
    const retry = new Retry(this.#env, { timeoutMs: this.#timeoutMs }, BACKOFF);
    const message = 'a record cannot be deserialized, and is retried (decodeRetryMs)';
    let failure = first;
    while (failure instanceof TransientFailure) {
      const err = failure.cause;
      if (retry.isLast) throw err;
      if (this.#mayWarn(message)) this.#logger.warn({ err, topic, partition, offset }, message);
      await retry.pause();
      if (!isWanted()) throw err;
      try {
        return await decode();
      } catch (error) {
        failure = error;
      }
    }
    throw failure;
  }
}
