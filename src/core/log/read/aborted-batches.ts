import { type Offset, offset } from '../../../base/model/ids.ts';
import type { BatchView } from '../../records/batch-view.ts';
import { emptyBatch } from '../../records/rebuild-batch.ts';
import { splitBatches } from '../../records/validate-batch.ts';
import type { Abort, AbortList } from '../derived/producers/abort-list.ts';

/** Whole batches, as a read returns them. */
interface Read {
  readonly batches: readonly Uint8Array[];
  readonly bytes: number;
}

/**
 * Tells which batches of a log are aborted. Take it before the read: compaction forgets an abort
 * once its batches are gone, and a read that began earlier may still bring them.
 */
export class AbortedBatches {
  readonly #aborts: AbortList;
  readonly #plainBefore: number;

  /** @param plainBefore see `TransactionIndex` */
  constructor(aborts: AbortList, plainBefore: number) {
    this.#aborts = aborts;
    this.#plainBefore = plainBefore;
  }

  /** Whether the records of a batch below the last stable offset are aborted. */
  has(batch: BatchView): boolean {
    return !batch.isControl && this.#abortOf(batch) !== undefined;
  }

  /**
   * Puts an empty batch in the place of each aborted one, so that a reader still gets past its
   * offsets.
   */
  leaveOut<Whole extends Read>(read: Whole, from: Offset): Whole {
    const all = this.#batchesOf(read, from);
    if (!all.some((batch) => this.has(batch))) return read;
    let bytes = 0;
    const batches = all.map((batch) => {
      const kept = this.has(batch) ? emptyBatch(batch) : batch.bytes;
      bytes += kept.length;
      return kept;
    });
    return { ...read, batches, bytes };
  }

  /**
   * The aborts that have a batch or their marker in a read, by first offset, as Kafka's clients
   * need them. It lists no others: a client that never meets the marker of a listed abort drops all
   * later records of that producer.
   */
  listFor(read: Read, from: Offset): Abort[] {
    const found = new Map<Offset, Abort>();
    for (const batch of this.#batchesOf(read, from)) {
      const abort = this.#abortOf(batch);
      if (abort === undefined) continue;
      const firstOffset = offset(Math.max(abort.firstOffset, this.#plainBefore));
      found.set(abort.markerOffset, { ...abort, firstOffset });
    }
    return [...found.values()].sort((a, b) => a.firstOffset - b.firstOffset);
  }

  /** None if no abort can be among them. */
  #batchesOf({ batches }: Read, from: Offset): BatchView[] {
    return this.#aborts.countFrom(from) === 0 ? [] : batches.flatMap(splitBatches);
  }

  #abortOf(batch: BatchView): Abort | undefined {
    if (!batch.isTransactional || batch.baseOffset < this.#plainBefore) return undefined;
    return this.#aborts.find(batch.producerId, batch.baseOffset);
  }
}
