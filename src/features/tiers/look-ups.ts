import type { Timers } from '../../base/env/ports.ts';
import { Errors } from '../../base/model/errors.ts';
import type { LogReadOutcome } from '../../core/log/read/read-types.ts';
import type { Loaded } from './load-cache.ts';

const WAIT_MS = 1_000;
/** Not at once, or a fetch that waits for the load would be repeated without a pause. */
const STALLED_MS = 50;

const LOADING: LogReadOutcome = {
  ok: false,
  error: Errors.KAFKA_STORAGE_ERROR,
  detail:
    'the record is in the bucket, which is slow, away or throttled (remote.log.manager.fetch.max.bytes.per.second); the broker is loading it',
  isOutage: true,
};

/**
 * The timeout that `Tiers` puts on `point` and `nearby` reads. Their callers hold permits that reads
 * of local records need, too, so they must not wait for a bucket that hangs. The load continues
 * after a timeout, and a retry finds it in the cache.
 */
export class LookUps {
  readonly #timers: Timers;
  /** A read has timed out, and none has had a response since. */
  #isStalled = false;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  limit(read: Loaded<LogReadOutcome>): Loaded<LogReadOutcome> {
    if (!(read instanceof Promise)) return read;
    return new Promise((resolve, reject) => {
      const timer = this.#timers.after(this.#isStalled ? STALLED_MS : WAIT_MS, () => {
        this.#isStalled = true;
        resolve(LOADING);
      });
      read
        .finally(() => timer.cancel())
        .then((done) => {
          this.#isStalled &&= !done.ok && done.isOutage === true;
          resolve(done);
        }, reject);
    });
  }
}
