import type { Offset, ProducerId } from '../../../../base/model/ids.ts';
import type { BatchView } from '../../../records/batch-view.ts';
import { readMarker } from '../../../records/control-batch.ts';
import { AbortList } from './abort-list.ts';
import type { ProducerState } from './producer-entry.ts';

/** A transaction that has batches in a log, and no marker yet. */
export interface OpenTransaction {
  readonly producerId: ProducerId;
  readonly firstOffset: Offset;
  /** The wall clock time of its first append here. After a restart it may be later than that. */
  readonly openedMs: number;
  readonly producerEpoch: number;
  readonly lastOffset: Offset;
}

/**
 * The open and the aborted transactions of a log.
 *
 * Its queries take `plainBefore`. Transactional batches before that offset were stored when no
 * coordinator knew of them, and count as plain records.
 */
export class TransactionIndex {
  aborts: AbortList = new AbortList();
  /** Whether a transactional batch was applied, or a restored producer had written one. */
  isUsed = false;
  /** In the order of their first offsets. */
  readonly #open = new Map<ProducerId, OpenTransaction>();
  /**
   * Transactions whose marker may not be below the high watermark yet, in the order of their
   * markers.
   */
  #ended: { readonly firstOffset: Offset; readonly markerOffset: Offset }[] = [];

  /** Takes in a transactional batch. Throws `CorruptError` for a bad marker. */
  apply(batch: BatchView, nowMs: number): void {
    this.isUsed = true;
    const { producerId, producerEpoch, baseOffset, lastOffset } = batch;
    const open = this.#open.get(producerId);
    if (!batch.isControl) {
      const begun = open ?? { producerId, firstOffset: baseOffset, openedMs: nowMs };
      this.#open.set(producerId, { ...begun, producerEpoch, lastOffset });
      return;
    }
    const type = readMarker(batch)?.type;
    if (open === undefined || type === undefined) return;
    this.#open.delete(producerId);
    const ended = { producerId, firstOffset: open.firstOffset, markerOffset: baseOffset };
    this.#ended.push(ended);
    if (type === 'abort') this.aborts.add(ended);
  }

  /** Takes in the producers of a snapshot that have an open transaction. */
  restore(open: ProducerState[]): void {
    for (const state of open.sort((a, b) => a.currentTxnFirstOffset - b.currentTxnFirstOffset)) {
      const firstOffset = state.currentTxnFirstOffset as Offset;
      this.#open.set(state.id, {
        producerId: state.id,
        producerEpoch: state.epoch,
        firstOffset,
        lastOffset: state.batches.at(-1)?.lastOffset ?? firstOffset,
        openedMs: state.lastAppendMs,
      });
    }
  }

  /** Whether no transaction can hold readers back. */
  get isSettled(): boolean {
    return this.#open.size === 0 && this.#ended.length === 0;
  }

  /** Forgets the ended transactions whose markers are below the high watermark. */
  passed(highWatermark: Offset): void {
    if (this.#ended.length > 0 && this.#ended[0]!.markerOffset < highWatermark)
      this.#ended = this.#ended.filter(({ markerOffset }) => markerOffset >= highWatermark);
  }

  /**
   * The high watermark, or the first offset of the oldest transaction whose marker is not below it.
   */
  lastStableOffset(highWatermark: Offset, plainBefore: number): number {
    let first = this.open(plainBefore).next().value?.firstOffset ?? Number.POSITIVE_INFINITY;
    for (const { firstOffset, markerOffset } of this.#ended)
      if (markerOffset >= highWatermark && firstOffset < first) first = firstOffset;
    return Math.min(highWatermark, Math.max(first, plainBefore));
  }

  /** The oldest first. */
  *open(plainBefore: number): Generator<OpenTransaction, undefined> {
    for (const open of this.#open.values()) if (open.lastOffset >= plainBefore) yield open;
  }

  openOf(producerId: ProducerId, plainBefore: number): OpenTransaction | undefined {
    const open = this.#open.get(producerId);
    return open !== undefined && open.lastOffset >= plainBefore ? open : undefined;
  }
}
