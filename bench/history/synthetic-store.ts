import { hash } from 'node:crypto';
import { NodeRandom } from '../../src/base/env/node-random.ts';
import { FolderStore } from '../../src/base/object-store/folder-store.ts';
import type { GetOptions, StoredObject } from '../../src/base/object-store/store.ts';
import { CHUNK_BYTES, type Chunk, packName } from '../../src/features/backup/manifest.ts';

export interface Shape {
  readonly partitions: number;
  /** Of each partition. Each chunk stands for one offset. */
  readonly chunks: number;
}

/** A partition ends with so many small chunks, which wait for a merge. */
export const SMALL_CHUNKS = 8;

/** Its name, size, checksum and time compress as badly as real ones. */
export function chunkAt({ chunks }: Shape, partition: number, at: number): Chunk {
  const noise = hash('sha256', `${partition}/${at}`, 'buffer');
  return {
    from: at,
    to: at + 1,
    lastEpoch: 0,
    latestMs: 1.7e12 + at * 65_536 + noise.readUInt16BE(16),
    bytes: (at < chunks - SMALL_CHUNKS ? CHUNK_BYTES : 200_000) + noise.readUInt16BE(18),
    crc: noise.readUInt32BE(20),
    pack: noise.toString('base64url', 0, 16),
  };
}

/** A folder with real manifests and pages. The files of the records exist only in its listing. */
export class SyntheticStore extends FolderStore {
  readonly counts = { writtenBytes: 0, reads: 0, listed: 0 };
  readonly #shape: Shape;

  constructor(folder: string, shape: Shape) {
    super(folder, new NodeRandom());
    this.#shape = shape;
  }

  override put(name: string, bytes: Uint8Array): Promise<void> {
    this.counts.writtenBytes += bytes.length;
    return super.put(name, bytes);
  }

  override get(name: string, options?: GetOptions): Promise<Uint8Array | undefined> {
    this.counts.reads++;
    return super.get(name, options);
  }

  override async *list(folder: string): AsyncIterable<StoredObject> {
    yield* super.list(folder);
    if (folder !== 'data/') return;
    for (let partition = 0; partition < this.#shape.partitions; partition++)
      for (let at = 0; at < this.#shape.chunks; at++) {
        const { pack, bytes } = chunkAt(this.#shape, partition, at);
        yield { name: packName(pack!), bytes, modifiedMs: 0 };
        // S3 lists 1,000 files a request.
        if (++this.counts.listed % 1_000 === 0) await new Promise(setImmediate);
      }
  }
}
