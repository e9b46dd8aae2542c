import type { RecordMetadata } from '../api/records.ts';
import { type BatchOutcome, ProducerBatch } from './producer-batch.ts';

/**
 * The batch that has taken a record as its last one, or the promise of a record that has to wait.
 */
export type Admitted = ProducerBatch | Promise<RecordMetadata>;

/**
 * Collects where the records of one call are stored, with a promise for each batch instead of each
 * record.
 */
export class Receipts {
  readonly #outcomes: Promise<BatchOutcome>[] = [];
  /** The index of each batch in `#outcomes`. */
  readonly #slots = new Map<Admitted, number>();
  /**
   * Three numbers for each run of records that follow each other in a batch: its slot, its start
   * and its end.
   */
  readonly #runs: number[] = [];
  readonly #outcomeOf: (batch: ProducerBatch) => Promise<BatchOutcome>;
  #last: Admitted | undefined;

  constructor(outcomeOf: (batch: ProducerBatch) => Promise<BatchOutcome>) {
    this.#outcomeOf = outcomeOf;
  }

  // Hot path: most records only make the last run longer.
  add(admitted: Admitted): void {
    const runs = this.#runs;
    const end = admitted instanceof ProducerBatch ? admitted.recordCount : 1;
    // A serializer or partitioner may have sent a record of its own in between.
    if (admitted === this.#last && runs[runs.length - 1] === end - 1) runs[runs.length - 1] = end;
    else runs.push(this.#slots.get(admitted) ?? this.#newSlot(admitted), end - 1, end);
    this.#last = admitted;
  }

  /** In the order of `add`. Fails with the first error. */
  async all(): Promise<RecordMetadata[]> {
    const outcomes = await Promise.all(this.#outcomes);
    const runs = this.#runs;
    const stored: RecordMetadata[] = [];
    for (let at = 0; at < runs.length; at += 3) {
      const outcome = outcomes[runs[at]!]!;
      for (let i = runs[at + 1]!; i < runs[at + 2]!; i++) stored.push(outcome.metadataOf(i));
    }
    return stored;
  }

  #newSlot(admitted: Admitted): number {
    this.#slots.set(admitted, this.#outcomes.length);
    const outcome =
      admitted instanceof ProducerBatch
        ? this.#outcomeOf(admitted)
        : admitted.then((metadata) => ({ metadataOf: () => metadata }));
    return this.#outcomes.push(outcome) - 1;
  }
}
