import type { BatchView } from '../records/batch-view.ts';
import { ERASE_HEADER, isEraseMarker } from '../records/erase-marker.ts';
import { RecordCursor } from '../records/record-cursor.ts';
import { MAX_DECOMPRESSED_BYTES } from '../records/record-times.ts';
import { splitBatches } from '../records/validate-batch.ts';
import { textOf } from '../schedule/stored-records.ts';
import type { Archive } from './archive.ts';
import type { Chunk } from './manifest.ts';

/** The offset of the last erase marker of each key, by the `textOf` the key. */
export type Erasures = ReadonlyMap<string, number>;

export const hasErasure = (batch: BatchView): boolean => markersIn(batch).length > 0;

export async function findErasures(
  archive: Archive,
  folder: string,
  chunks: readonly Chunk[],
): Promise<Erasures> {
  const erasures = new Map<string, number>();
  const marked = chunks.filter(({ erases }) => erases);
  for await (const bytes of archive.readChunks(folder, marked))
    for (const [key, offset] of splitBatches(bytes).flatMap(markersIn)) erasures.set(key, offset);
  return erasures;
}

export const isErased = (erasures: Erasures, { key, offset }: RecordCursor): boolean =>
  key !== null && offset < (erasures.get(textOf(key)) ?? 0);

function markersIn(batch: BatchView): [key: string, offset: number][] {
  const { buffer, byteOffset, length } = batch.bytes;
  if (batch.compression === 0 && !Buffer.from(buffer, byteOffset, length).includes(ERASE_HEADER))
    return [];
  const markers: [string, number][] = [];
  const cursor = new RecordCursor(batch, { maxDecompressedBytes: MAX_DECOMPRESSED_BYTES });
  while (cursor.advance())
    if (cursor.key !== null && isEraseMarker(cursor))
      markers.push([textOf(cursor.key), cursor.offset]);
  return markers;
}
