import { FileError } from '../../../base/env/ports.ts';
import type { Offset } from '../../../base/model/ids.ts';
import { SNAPSHOT_SUFFIXES } from '../derived/derived-states.ts';
import { isKeyFileName, offsetsIn } from '../derived/keys/key-file-format.ts';
import type { EvictedPart } from '../format/evicted-part.ts';
import { offsetFile } from '../format/file-names.ts';
import type { LogShared } from '../log-shared.ts';
import type { LogState } from '../log-state.ts';
import type { LogWriter } from './log-writer.ts';

/** All that a log needs to begin after records that only the bucket has. */
export interface ReplicaSnapshot extends EvictedPart {
  /** See `LogCheckpoint`. */
  readonly uncheckedBefore: Offset;
  /** The derived state of those records. */
  readonly files: readonly ReplicaSnapshotFile[];
}

export interface ReplicaSnapshotFile {
  readonly name: string;
  readonly bytes: number;
}

const PIECE_BYTES = 1024 * 1024;
/** Recovery removes all files that end with `.tmp`. */
const RECEIVED = '.seed.tmp';

export const isReplicaSnapshotFile = (name: string, evictedTo: Offset): boolean =>
  isKeyFileName(name)
    ? offsetsIn(name).from < evictedTo
    : SNAPSHOT_SUFFIXES.some((suffix) => name === offsetFile(evictedTo, suffix));

/** Reads the files of a replica snapshot on a leader, and writes them on a follower. */
export class ReplicaSnapshotFiles {
  readonly #folder: string;
  readonly #shared: LogShared;
  readonly #state: LogState;
  readonly #writer: LogWriter;

  constructor(folder: string, shared: LogShared, state: LogState, writer: LogWriter) {
    this.#folder = folder;
    this.#shared = shared;
    this.#state = state;
    this.#writer = writer;
  }

  /** Undefined if the files have changed meanwhile. Throws `FileError`. */
  async describe(): Promise<ReplicaSnapshot | undefined> {
    const { files } = this.#shared;
    const state = this.#state;
    const part = state.partBefore(state.localStartOffset);
    const found: ReplicaSnapshotFile[] = [];
    for (const name of await files.list(this.#folder)) {
      if (!isReplicaSnapshotFile(name, part.evictedTo)) continue;
      const stat = await files.stat(`${this.#folder}/${name}`);
      if (stat === undefined) return undefined;
      found.push({ name, bytes: stat.size });
    }
    if (state.localStartOffset !== part.evictedTo) return undefined;
    return { ...part, uncheckedBefore: state.uncheckedBefore, files: found };
  }

  /** Empty if a merge or an eviction has removed the file. Throws `FileError`. */
  async read(name: string, position: number): Promise<Uint8Array> {
    if (!isReplicaSnapshotFile(name, this.#state.localStartOffset) || position < 0)
      return new Uint8Array(0);
    try {
      const file = await this.#shared.files.open(`${this.#folder}/${name}`, 'read');
      return await file.read(position, PIECE_BYTES).finally(() => file.close());
    } catch (error) {
      if (error instanceof FileError && error.code === 'ENOENT') return new Uint8Array(0);
      throw error;
    }
  }

  /** Writes the next piece of a file. Returns false if the disk has no space for it. */
  async write(
    { name, bytes }: ReplicaSnapshotFile,
    position: number,
    piece: Uint8Array,
  ): Promise<boolean> {
    const { files, space } = this.#shared;
    if (space.take(piece.length) !== null) return false;
    await this.#writer.run(async () => {
      if (this.#state.isIdle) return;
      const file = await files.open(`${this.#folder}/${name}${RECEIVED}`, 'create');
      try {
        // An earlier leader may have sent a longer file of this name.
        if (position === 0) await file.truncate(bytes);
        await file.write(position, [piece]);
        await file.sync();
      } finally {
        await file.close();
      }
    });
    return true;
  }

  /**
   * In the serial queue: gives the files of a replica snapshot their names, and removes those of
   * earlier attempts.
   */
  async adopt(replicaSnapshot: ReplicaSnapshot): Promise<void> {
    const { files } = this.#shared;
    for (const received of await files.list(this.#folder)) {
      if (!received.endsWith(RECEIVED)) continue;
      const path = `${this.#folder}/${received}`;
      if (replicaSnapshot.files.some(({ name }) => name + RECEIVED === received))
        await files.rename(path, path.slice(0, -RECEIVED.length));
      else await files.removeFile(path);
    }
  }
}
