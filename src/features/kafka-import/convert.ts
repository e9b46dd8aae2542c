import { BatchField, type BatchView } from '../../core/records/batch-view.ts';
import { readControlRecord } from '../../core/records/control-batch.ts';
import { gaps } from '../backup/restore/history.ts';
import { restoredBatch } from '../backup/restore/restored-batches.ts';
import type { Fetched } from './source/read-logs.ts';

const WHOLE = { end: Infinity, leftOut: new Map<number, number>() };
const NO_ERASURES = new Map<string, number>();

/** A batch for Varve, and the offset after it. */
export interface Converted {
  readonly bytes: Uint8Array;
  readonly to: number;
}

/** Kafka takes any 64 bits for a timestamp, and Varve 53. */
export class TimestampError extends Error {
  readonly batch: BatchView;

  constructor(batch: BatchView) {
    super('a timestamp is beyond 2^53');
    this.batch = batch;
  }
}

const hasStorableTimes = (batch: BatchView): boolean =>
  [BatchField.baseTimestamp, BatchField.maxTimestamp].every(
    (field) => !Number.isNaN(batch.int64Field(field)),
  );

/**
 * The batches that continue a copy from `from` on, without a gap and without producers. Aborted
 * records become empty batches. It changes the bytes of `batches`.
 */
export function convert({ batches, aborted }: Fetched, from: number): Converted[] {
  const coming = aborted.toSorted((a, b) => b.firstOffset - a.firstOffset);
  const aborting = new Set<number>();
  const converted: Converted[] = [];
  let to = from;
  for (const batch of batches) {
    const { producerId, baseOffset, nextOffset } = batch;
    while (coming.length > 0 && coming.at(-1)!.firstOffset < nextOffset)
      aborting.add(coming.pop()!.producerId);
    if (batch.isControl && readControlRecord(batch)?.type === 'abort') aborting.delete(producerId);
    const isAborted = batch.isTransactional && !batch.isControl && aborting.has(producerId);
    if (isAborted || batch.recordCount === 0) continue;
    if (!hasStorableTimes(batch)) throw new TimestampError(batch);
    // A marker is rebuilt at its last offset.
    const filler = emptyBatches(to, batch.isControl ? nextOffset - 1 : baseOffset);
    converted.push(...filler, {
      bytes: restoredBatch(batch, WHOLE, NO_ERASURES, 0),
      to: nextOffset,
    });
    to = nextOffset;
  }
  return [...converted, ...emptyBatches(to, batches.at(-1)!.nextOffset)];
}

export const emptyBatches = (from: number, to: number): Converted[] =>
  gaps(from, to).map(({ bytes, nextOffset }) => ({ bytes, to: nextOffset }));

/** Whether compaction has removed a record from `from` on. */
export function hasHoles(batches: readonly BatchView[], from: number): boolean {
  const count = batches.reduce((sum, { recordCount }) => sum + recordCount, 0);
  return count < batches.at(-1)!.nextOffset - Math.min(from, batches[0]!.baseOffset);
}
