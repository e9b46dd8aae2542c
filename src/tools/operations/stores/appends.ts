import { Compression } from '../../../base/codec/compression.ts';
import type { ReadStoreResponse } from '../../../base/rpc/generated/varve/v1/copy.ts';
import { beginsAppend, ID_HEADER } from '../../../core/records/append-id.ts';
import type { BatchView } from '../../../core/records/batch-view.ts';
import { ERASE_HEADER } from '../../../core/records/erase-marker.ts';
import type { NewRecord, RecordHeader } from '../../../core/records/record.ts';
import { RecordCursor } from '../../../core/records/record-cursor.ts';
import { MAX_DECOMPRESSED_BYTES } from '../../../core/records/record-times.ts';
import { splitBatches } from '../../../core/records/validate-batch.ts';

/** An event or an erase marker on its way into another store. */
export interface SourceEvent extends NewRecord {
  readonly key: Uint8Array;
  readonly headers: readonly RecordHeader[];
  /** The event's offset in the old store, or its index in the input. */
  readonly offset: number;
}

/** Events that were stored together. Only the first may have an id. */
export type Append = readonly SourceEvent[];

/** Without its compression a producer's batch may be too large for any message. */
const MAX_DECOMPRESSED_APPEND_BYTES = 512 * 1024;

export const isMarker = ({ value, headers }: SourceEvent): boolean =>
  value === null && headers.some(({ key }) => key === ERASE_HEADER);

export const eventAt = (cursor: RecordCursor, offset: number): SourceEvent => ({
  key: cursor.key!,
  value: cursor.value,
  headers: cursor.headers,
  timestampMs: cursor.timestamp,
  offset,
});

export const cursorOf = (batch: BatchView): RecordCursor =>
  new RecordCursor(batch, { maxDecompressedBytes: MAX_DECOMPRESSED_BYTES });

/**
 * The appends from an offset to an end, without erased events. An append begins with its batch or
 * with its id. Each record of a plain producer stands alone, unless it follows an id.
 *
 * @param idsFromMs in an append of this time or later, a marker stands for each erased key
 */
// Hot path: called for each event of a store.
export function appendsOf(
  piece: ReadStoreResponse,
  from: number,
  end: number,
  idsFromMs: number,
): Append[] {
  const erased = new Set(piece.erasedOffsets);
  const appends: Append[] = [];
  for (const batch of splitBatches(piece.batches)) {
    if (batch.isControl) continue;
    const isCompressed = batch.compression !== Compression.none;
    let isPlain = batch.hasProducer || isCompressed;
    let append: SourceEvent[] | undefined;
    let bytes = 0;
    let mayRepeat = false;
    for (const cursor = cursorOf(batch); cursor.advance();) {
      let event = eventAt(cursor, cursor.offset);
      const isFirst = beginsAppend(event);
      isPlain &&= !isFirst;
      if (isFirst || isPlain || bytes > MAX_DECOMPRESSED_APPEND_BYTES) {
        append = undefined;
        bytes = 0;
      }
      if (isFirst) mayRepeat = cursor.timestamp >= idsFromMs;
      if (event.offset < from || event.offset >= end) continue;
      if (erased.has(event.offset)) {
        const hasMarker =
          append !== undefined && Buffer.compare(append.at(-1)!.key, event.key) === 0;
        if (!mayRepeat || hasMarker) continue;
        event = markerFor(event);
      }
      if (isCompressed) bytes += sizeOf(event);
      if (append !== undefined) append.push(event);
      else {
        append = [event];
        appends.push(append);
      }
    }
  }
  return appends;
}

/**
 * Keeps what a store needs to know the repeat of an erased append: its id, its keys and its time.
 * The key's own marker follows, so the new store forgets and removes this one as it would the event.
 */
const markerFor = (event: SourceEvent): SourceEvent => ({
  ...event,
  value: null,
  headers: [
    { key: ERASE_HEADER, value: new Uint8Array(0) },
    ...event.headers.filter(({ key }) => key === ID_HEADER),
  ],
});

/** About the bytes that an event takes in a batch. */
export function sizeOf({ key, value, headers }: SourceEvent): number {
  let bytes = 8 + key.length + (value?.length ?? 0);
  for (const header of headers) bytes += 2 + header.key.length + (header.value?.length ?? 0);
  return bytes;
}
