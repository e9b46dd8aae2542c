import { Compression } from '../../../base/codec/compression.ts';
import { NO_PRODUCER_ID } from '../../../base/model/ids.ts';
import { beginsAppend } from '../../../core/records/append-id.ts';
import { BatchBuilder } from '../../../core/records/batch-builder.ts';
import { BATCH_HEADER_BYTES, BatchView } from '../../../core/records/batch-view.ts';
import { type Append, cursorOf, eventAt, type SourceEvent, sizeOf } from './appends.ts';

/** Appends share a batch up to this size. A read of one event reads its whole batch. */
const BATCH_BYTES = 4096;
const SEQUENCES = 2 ** 31;

/** Whole appends from one partition of the source. */
export interface CopiedBatch {
  readonly bytes: Uint8Array;
  readonly source: number;
  /** Where each of its events was in the source. */
  readonly offsets: readonly number[];
}

/**
 * The offset in the source after the last event of a stored batch; undefined if no copy wrote it.
 *
 * A batch without a producer id has no use for its epoch and sequence, so they hold this position.
 * It is thus stored in the same step as the events, and no reader sees it.
 */
export const positionOf = (batch: BatchView): number | undefined =>
  batch.timestampType === 'append' || batch.baseSequence < 0
    ? undefined
    : batch.producerEpoch * SEQUENCES + batch.baseSequence;

export function eventsOf({ bytes, offsets }: CopiedBatch): SourceEvent[] {
  const cursor = cursorOf(new BatchView(bytes, 0));
  return offsets.map((offset) => {
    cursor.advance();
    return eventAt(cursor, offset);
  });
}

export function copiedBatch(source: number, events: readonly SourceEvent[]): CopiedBatch {
  const position = events.at(-1)!.offset + 1;
  const epoch = Math.floor(position / SEQUENCES);
  const producer = { id: NO_PRODUCER_ID, epoch, baseSequence: position % SEQUENCES };
  const bytes = events.reduce((sum, event) => sum + sizeOf(event) + 8, BATCH_HEADER_BYTES);
  const builder = new BatchBuilder({ compression: Compression.none, producer }, bytes);
  for (const event of events) builder.append(event);
  return { bytes: builder.build(), source, offsets: events.map(({ offset }) => offset) };
}

/** Gathers the appends for one partition into batches. It never splits one. */
export class Batches {
  #full: CopiedBatch[] = [];
  #events: SourceEvent[] = [];
  #source = 0;
  #bytes = 0;

  /** Returns about its size. */
  add(source: number, append: Append): number {
    let bytes = 0;
    for (const event of append) bytes += sizeOf(event);
    // Only its id or the start of a batch tells readers where an append begins.
    const fits = this.#bytes + bytes <= BATCH_BYTES && beginsAppend(append[0]!);
    // The rest of an append whose first key is erased would also count as a part of the previous
    // one, unless it begins its batch.
    const hasOneKey =
      append.length === 1 || append.every(({ key }) => Buffer.compare(key, append[0]!.key) === 0);
    if (!fits || !hasOneKey || source !== this.#source) this.#close();
    for (const event of append) this.#events.push(event);
    this.#source = source;
    this.#bytes += bytes;
    return bytes;
  }

  take(): CopiedBatch[] {
    this.#close();
    const batches = this.#full;
    this.#full = [];
    return batches;
  }

  #close(): void {
    if (this.#events.length > 0) this.#full.push(copiedBatch(this.#source, this.#events));
    this.#events = [];
    this.#bytes = 0;
  }
}
