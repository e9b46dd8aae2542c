import { forEachLimited } from '../../env/concurrency.ts';
import { Archive } from '../archive.ts';
import type { BackupDeps } from '../copies.ts';
import { type Chunk, chunksOf } from '../manifest.ts';
import type { History } from '../restore/history.ts';
import { AT_A_TIME, Transfer } from '../transfer.ts';

/** What a backup adds beyond this is downloaded twice. */
const CACHED_BYTES = 256 * 1024 * 1024;

/** The part of a partition from an offset on. */
export interface Rest {
  readonly history: History;
  readonly from: number;
}

/**
 * Reads and checks chunks, and returns an archive that has them in memory.
 *
 * @throws DamageError
 */
export async function prefetch(
  { archive, cluster, transfer }: BackupDeps,
  rests: readonly Rest[],
): Promise<Archive> {
  const cached = new CachingArchive(archive.store);
  // The bytes count as copied only when the brokers have them.
  const throttle = new Transfer(cluster.env, transfer.bytesPerSecond);
  await forEachLimited(rests, AT_A_TIME, async ({ history, from }) => {
    const reads = cached.readChunks(history.folder, chunksOf(history), ({ to }) => to > from);
    for await (const { length } of reads) await throttle.moved(length, cluster.signal);
  });
  return cached;
}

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
