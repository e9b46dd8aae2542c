import type { Clock } from '../../base/env/ports.ts';
import type { Logger } from '../../base/telemetry/logger.ts';
import type { Counter, Family, Metrics } from '../../base/telemetry/metrics.ts';

/**
 * The least time between two lines for one limit, so that an abusive client cannot fill the disk.
 */
const LINE_INTERVAL_MS = 10_000;

interface Refused {
  readonly counter: Counter;
  nextLineMs: number;
  sinceLine: number;
}

/** Counts the connections and calls that a limit has ended, and logs some of them. */
export class PeerRefusals {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #refused: Family<Counter>;
  readonly #byLimit = new Map<string, Refused>();

  constructor(clock: Clock, logger: Logger, metrics: Metrics) {
    this.#clock = clock;
    this.#logger = logger;
    this.#refused = metrics.counter(
      'varve_peers_refused_total',
      'Connections and calls that were ended by a limit, which is the name of a setting, or for another reason.',
      ['limit'],
    );
  }

  /**
   * @param detail the part that varies. It must not be in `limit`, as each distinct `limit` stays
   *   in memory
   */
  note(limit: string, peer: string, detail?: string): void {
    const refused = this.#of(limit);
    refused.counter.add(1);
    refused.sinceLine++;
    const nowMs = this.#clock.monotonicMs();
    if (nowMs < refused.nextLineMs) return;
    this.#logger.warn(
      { limit, peer, refused: refused.sinceLine, ...(detail === undefined ? {} : { detail }) },
      'connections or calls were ended',
    );
    refused.sinceLine = 0;
    refused.nextLineMs = nowMs + LINE_INTERVAL_MS;
  }

  #of(limit: string): Refused {
    let refused = this.#byLimit.get(limit);
    if (refused === undefined) {
      refused = { counter: this.#refused.labels(limit), nextLineMs: 0, sinceLine: 0 };
      this.#byLimit.set(limit, refused);
    }
    return refused;
  }
}
