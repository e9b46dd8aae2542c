import { forEachLimited } from '../../../base/env/concurrency.ts';
import { COORDINATOR_TOPICS } from '../../../core/metadata/image.ts';
import { Archive, type EntryFilter } from '../archive.ts';
import type { BackupDeps } from '../copies.ts';
import { walkFiles } from '../file-walk.ts';
import {
  type Chunk,
  chunksOf,
  entriesOf,
  fileName,
  type Manifest,
  type TopicBackup,
} from '../manifest.ts';
import { type History, historiesOf } from '../restore/history.ts';
import { AT_A_TIME, Transfer } from '../transfer.ts';

/** What a backup adds beyond this is downloaded twice. */
const CACHED_BYTES = 256 * 1024 * 1024;

/** The part of a partition that is to be read. */
export interface Rest {
  readonly history: History;
  readonly isWanted: EntryFilter;
}

/**
 * Reads and checks chunks, and returns an archive that has them in memory.
 *
 * @throws DamageError
 */
export async function prefetch(deps: BackupDeps, rests: readonly Rest[]): Promise<Archive> {
  const archive = new CachingArchive(deps.archive.store);
  await readAll({ ...deps, archive }, rests);
  return archive;
}

export async function readAll(
  { archive, cluster, transfer }: BackupDeps,
  rests: readonly Rest[],
): Promise<void> {
  // The bytes count as copied only when the brokers have them.
  const throttle = new Transfer(cluster.env, transfer.bytesPerSecond);
  await forEachLimited(rests, AT_A_TIME, async ({ history, isWanted }) => {
    const reads = archive.readChunks(history.folder, chunksOf(history), isWanted);
    for await (const { length } of reads) await throttle.moved(length, cluster.signal);
  });
}

/**
 * Checks the files of groups, queues and schedules that the last applied backup did not name. Merges
 * put old records into new files, so offsets cannot tell which these are.
 *
 * @throws DamageError
 */
export async function checkState(
  deps: BackupDeps,
  manifest: Manifest,
  applied: Manifest | undefined,
): Promise<void> {
  const checked = new Set<string>();
  await walkFiles(deps.archive, entriesOf(applied ? stateOf(applied) : []), {
    visit(files) {
      for (const { name } of files) checked.add(name);
    },
  });
  const rests = stateOf(manifest)
    .flatMap(historiesOf)
    .map(
      (history): Rest => ({
        history,
        isWanted: (entry) => !checked.has(fileName(history.folder, entry)),
      }),
    );
  // A new archive has no packs in memory, so it reads each file from the store.
  await readAll({ ...deps, archive: new Archive(deps.archive.store) }, rests);
}

export const stateOf = ({ topics }: Manifest): TopicBackup[] =>
  topics.filter(({ name }) => COORDINATOR_TOPICS.has(name));

class CachingArchive extends Archive {
  readonly #chunks = new Map<string, Uint8Array>();
  #freeBytes = CACHED_BYTES;

  override async readChunk(folder: string, chunk: Chunk): Promise<Uint8Array> {
    const key = [folder, chunk.from, chunk.to, chunk.crc].join();
    const known = this.#chunks.get(key);
    // Copies, as the caller may change the bytes.
    if (known !== undefined) return new Uint8Array(known);
    const bytes = await super.readChunk(folder, chunk);
    this.#freeBytes -= bytes.length;
    if (this.#freeBytes >= 0) this.#chunks.set(key, new Uint8Array(bytes));
    return bytes;
  }
}
