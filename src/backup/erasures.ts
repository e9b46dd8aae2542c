import type { BatchView } from '../records/batch-view.ts';
import { markersIn } from '../records/erase-marker.ts';
import type { RecordCursor } from '../records/record-cursor.ts';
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
  // The chunks of several backups may overlap.
  for await (const bytes of archive.readChunks(folder, marked))
    for (const { key, offset } of splitBatches(bytes).flatMap(markersIn))
      erasures.set(textOf(key), Math.max(offset, erasures.get(textOf(key)) ?? 0));
  return erasures;
}

export const isErased = (erasures: Erasures, { key, offset }: RecordCursor): boolean =>
  key !== null && offset < (erasures.get(textOf(key)) ?? 0);
