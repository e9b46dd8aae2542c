import type { BatchView } from './batch-view.ts';
import { RecordCursor } from './record-cursor.ts';
import { MAX_DECOMPRESSED_BYTES } from './record-times.ts';

/**
 * A record with this header and no value erases the older records of its key, in a topic with
 * key.index=events.
 */
export const ERASE_HEADER = 'varve-erase';

export const isEraseMarker = (record: RecordCursor): boolean =>
  !record.hasValue && record.headers.some(({ key }) => key === ERASE_HEADER);

/** The erase markers of a batch. Throws `CorruptError`. */
export function markersIn(batch: BatchView): { key: Uint8Array; offset: number }[] {
  const { buffer, byteOffset, length } = batch.bytes;
  if (batch.compression === 0 && !Buffer.from(buffer, byteOffset, length).includes(ERASE_HEADER))
    return [];
  const markers = [];
  const cursor = new RecordCursor(batch, { maxDecompressedBytes: MAX_DECOMPRESSED_BYTES });
  while (cursor.advance())
    if (cursor.hasKey && isEraseMarker(cursor))
      markers.push({ key: cursor.key!, offset: cursor.offset });
  return markers;
}
