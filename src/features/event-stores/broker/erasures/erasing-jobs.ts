import type { Clock } from '../../../../base/env/ports.ts';
import { partitionName, type TopicPartition } from '../../../../base/model/ids.ts';
import type { CallingJob } from '../../../../base/rpc/generated/varve/v1/key.ts';

/** Longer than a client that waits takes from one attempt to the next. */
const WAITS_MS = 5_000;

/**
 * The jobs whose workers are asking this leader to erase their keys. None of them holds up an
 * erasure, as it cannot finish before one.
 */
export class ErasingJobs {
  readonly #clock: Clock;
  /** In the order of their last attempts. */
  readonly #untilMs = new Map<string, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(place: TopicPartition, job: CallingJob): void {
    const nowMs = this.#clock.monotonicMs();
    for (const [name, untilMs] of this.#untilMs) {
      if (untilMs > nowMs) break;
      this.#untilMs.delete(name);
    }
    this.#untilMs.delete(nameOf(place, job));
    this.#untilMs.set(nameOf(place, job), nowMs + WAITS_MS);
  }

  has(place: TopicPartition, job: CallingJob): boolean {
    const untilMs = this.#untilMs.get(nameOf(place, job));
    return untilMs !== undefined && untilMs > this.#clock.monotonicMs();
  }
}

const nameOf = (place: TopicPartition, { queue, offset }: CallingJob): string =>
  `${partitionName(place)} ${offset} ${queue}`;
