import { forEachLimited } from '../../base/env/concurrency.ts';
import { DamageError, orDamage } from '../../base/object-store/store.ts';
import type { Archive } from './archive.ts';
import type { Cluster } from './cluster.ts';
import type { BadFile } from './file-walk.ts';
import { bytesOf, type Chunk, chunkName, type EntryLists, type Manifest } from './manifest.ts';
import { AT_A_TIME, Transfer } from './transfer.ts';

const MIB = 1024 * 1024;
const LEAST_BYTES = 64 * MIB;
const MOST_BYTES = 4096 * MIB;
/** A request takes about as long as so many bytes. */
const REQUEST_BYTES = MIB / 4;

interface Deps {
  readonly archive: Archive;
  readonly cluster: Cluster;
  readonly transfer: Transfer;
}

type Place = Manifest['rereadTo'];

/** A continuous backup takes the least, as the next one waits meanwhile. */
export function shareOf(lists: EntryLists, isContinuous: boolean): number {
  const all = bytesOf(lists.flatMap(([, entries]) => entries));
  return isContinuous ? LEAST_BYTES : Math.min(MOST_BYTES, Math.max(LEAST_BYTES, all / 16));
}

/** Reads about so many bytes of old chunks, as no listing shows a flipped bit. */
export async function rereadShare(
  { archive, cluster, transfer }: Deps,
  lists: EntryLists,
  from: Place,
  bytes: number,
): Promise<{ readonly bad: readonly BadFile[]; readonly rereadTo: Place }> {
  const share: [string, Chunk][] = [];
  let left = bytes;
  for await (const each of chunksAfter(archive, lists, from)) {
    share.push(each);
    left -= Math.max(REQUEST_BYTES, each[1].bytes);
    if (left <= 0) break;
  }
  const pace = new Transfer(cluster.env, transfer.bytesPerSecond);
  const bad: BadFile[] = [];
  await forEachLimited(share, AT_A_TIME, async ([folder, entry]) => {
    const read = await orDamage(archive.readChunk(folder, entry));
    if (read instanceof DamageError)
      bad.push({ name: chunkName(folder, entry), folder, entry, problem: read.problem });
    await pace.moved(entry.bytes, cluster.signal);
  });
  const last = share.at(-1);
  return { bad, rereadTo: last && { folder: last[0], offset: last[1].to } };
}

/** All chunks once, in a ring that is sorted by folder and offset. */
async function* chunksAfter(
  archive: Archive,
  lists: EntryLists,
  { folder: first, offset }: NonNullable<Place> = { folder: '', offset: 0 },
): AsyncIterable<[string, Chunk]> {
  const sorted = lists.toSorted(([a], [b]) => (a < b ? -1 : 1));
  for (const isWrapped of [false, true])
    for (const [folder, entries] of sorted) {
      const isBefore = (at: number): boolean => (folder === first ? at < offset : folder < first);
      const chunks = archive.chunks(folder, entries, ({ from, to }) =>
        isWrapped ? isBefore(from) : !isBefore(to - 1),
      );
      // The check of the files names a damaged page.
      for (let next = await orDamage(chunks.next()); !(next instanceof DamageError || next.done);) {
        yield [folder, next.value];
        next = await orDamage(chunks.next());
      }
    }
}
