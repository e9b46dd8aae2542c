import type { Timers } from '../env/ports.ts';
import type { RemoteRead } from '../log/remote-logs.ts';
import { Errors } from '../model/errors.ts';
import type { Loaded } from './load-cache.ts';

const WAIT_MS = 1_000;
/** Not at once, or a fetch that waits for the load would be repeated without a pause. */
const STALLED_MS = 50;

const LOADING: RemoteRead = {
  ok: false,
  error: Errors.KAFKA_STORAGE_ERROR,
  detail:
    'the record is in the bucket, which is slow, away or throttled (remote.log.manager.fetch.max.bytes.per.second); the broker is loading it',
  isOutage: true,
};

/**
 * Keeps reads of single records from waiting for a bucket that hangs. Their callers hold places that
 * reads of local records need, too. The load goes on, so a caller that asks again finds it done.
 */
export class LookUps {
  readonly #timers: Timers;
  /** One has waited in vain, and none has had a response since. */
  #isStalled = false;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  limit(read: Loaded<RemoteRead>): Loaded<RemoteRead> {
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
