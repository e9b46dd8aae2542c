import type { BatchView } from '../../core/records/batch-view.ts';
import { markersIn } from '../../core/records/erase-marker.ts';
import type { RecordCursor } from '../../core/records/record-cursor.ts';
import { splitBatches } from '../../core/records/validate-batch.ts';
import { textOf } from '../schedules/rules/stored-records.ts';
import type { Archive } from './archive.ts';
import type { Entry } from './manifest.ts';

/** The offset of the last erase marker of each key, by the `textOf` the key. */
export type Erasures = ReadonlyMap<string, number>;

export const hasErasure = (batch: BatchView): boolean => markersIn(batch).length > 0;

export async function findErasures(
  archive: Archive,
  folder: string,
  chunks: readonly Entry[],
  from = 0,
): Promise<Erasures> {
  const markers = await findMarkers(archive, folder, chunks, from);
  return new Map(Array.from(markers, ([key, { offset }]) => [key, offset]));
}

export interface Marker {
  readonly offset: number;
  readonly leaderEpoch: number;
  readonly timeMs: number;
}

/** The last erase marker of each key, by the `textOf` the key, in the chunks from an offset on. */
export async function findMarkers(
  archive: Archive,
  folder: string,
  chunks: readonly Entry[],
  from = 0,
): Promise<Map<string, Marker>> {
  const markers = new Map<string, Marker>();
  const isMarked = ({ erases, to }: Entry): boolean => erases === true && to > from;
  // The chunks of several backups may overlap.
  for await (const bytes of archive.readChunks(folder, chunks, isMarked))
    for (const batch of splitBatches(bytes))
      for (const { key, offset, timeMs } of markersIn(batch))
        if (offset > (markers.get(textOf(key))?.offset ?? -1))
          markers.set(textOf(key), { offset, leaderEpoch: batch.leaderEpoch, timeMs });
  return markers;
}

export const isErased = (erasures: Erasures, { key, offset }: RecordCursor): boolean =>
  key !== null && offset < (erasures.get(textOf(key)) ?? 0);
