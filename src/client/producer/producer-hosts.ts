import type { Clock } from '../../base/env/ports.ts';
import type { ClientLogger } from '../warnings.ts';
import type { ProducerHost } from './outbox.ts';

/** So many idle producers of a client keep their streams, in case they send again soon. */
const MAX_IDLE = 128;
/** And so many more that have come back after a rest, as those do that a program keeps for tenants. */
const MAX_RETURNED = 1_024;
/** A client that makes this many producers within this time is warned. */
const TOO_MANY = { count: 200, ms: 600_000 };

/** Keeps a program that makes a producer for each request from using up the brokers' streams. */
export class ProducerHosts {
  readonly #clock: Clock;
  readonly #logger: ClientLogger;
  /** The one that has been idle longest comes first. */
  readonly #idle = new Set<() => void>();
  readonly #returned = new Set<() => void>();
  #made = { count: 0, sinceMs: Number.NEGATIVE_INFINITY };

  constructor(clock: Clock, logger: ClientLogger) {
    this.#clock = clock;
    this.#logger = logger;
  }

  /** For a new producer. `hold` and `drop` make and end the client's reference to it. */
  add(hold: () => void, drop: () => void): ProducerHost {
    this.#count();
    let wakes = 0;
    return {
      onWake() {
        hold();
        wakes++;
      },
      onIdle: (rest) => {
        const [idle, most] = wakes > 1 ? [this.#returned, MAX_RETURNED] : [this.#idle, MAX_IDLE];
        idle.delete(rest);
        if (idle.add(rest).size <= most) return;
        const [oldest] = idle;
        idle.delete(oldest!);
        oldest!();
      },
      onRest: (rest) => {
        this.#idle.delete(rest);
        this.#returned.delete(rest);
        drop();
      },
    };
  }

  #count(): void {
    const nowMs = this.#clock.monotonicMs();
    const { count, sinceMs } = this.#made;
    if (count < TOO_MANY.count && nowMs - sinceMs > TOO_MANY.ms)
      this.#made = { count: 0, sinceMs: nowMs };
    if (++this.#made.count !== TOO_MANY.count) return;
    this.#logger.warn(
      {},
      `this client has made ${TOO_MANY.count} producers within ${TOO_MANY.ms / 60_000} minutes; each takes a producer id, which the brokers remember, and sends its own batches. Make one producer at the start, and use it for all requests`,
    );
  }
}
