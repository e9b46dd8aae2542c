import { type Clock, FileError } from '../../base/env/ports.ts';
import { ApiError, Errors, type ProtocolError } from '../../base/model/errors.ts';
import type { LeaderEpoch } from '../../base/model/ids.ts';
import type { SeedService, SeedSource } from '../../base/rpc/generated/varve/internal/v1/tier.ts';
import {
  isReplicaSnapshotFile,
  type ReplicaSnapshot,
  type ReplicaSnapshotFile,
} from '../log/write/replica-snapshot-files.ts';
import type { Partition } from './partition.ts';

function refuseUnreadable(error: unknown): never {
  if (!(error instanceof FileError)) throw error;
  throw new ApiError(Errors.KAFKA_STORAGE_ERROR, `the leader's disk fails: ${error.message}`);
}

const isInOrder = ({
  logStartOffset,
  evictedTo,
  uncheckedBefore,
  epochs,
}: ReplicaSnapshot): boolean =>
  uncheckedBefore >= 0 &&
  [logStartOffset, ...epochs.map(({ startOffset }) => startOffset)].every(
    (at) => at >= 0 && at <= evictedTo,
  );

/** The leader's side. `find` gives the partition, or why this broker does not lead it. */
export function replicaSnapshotService(
  clock: Clock,
  find: (source: SeedSource) => Partition | ProtocolError,
): SeedService {
  const led = (source: SeedSource | undefined): Partition => {
    const found = source === undefined ? Errors.INVALID_REQUEST : find(source);
    if (!('log' in found)) throw new ApiError(found);
    found.leader!.snapshotReadAtMs = clock.monotonicMs();
    return found;
  };
  // After each read the partition is looked up again, as another log may have its folder by then.
  return {
    async describeSeed({ source }) {
      const replicaSnapshot = await led(source)
        .log.replicaSnapshotFiles()
        .describe()
        .catch(refuseUnreadable)
        .finally(() => led(source));
      if (replicaSnapshot === undefined) throw new ApiError(Errors.OFFSET_NOT_AVAILABLE);
      return replicaSnapshot;
    },
    async readSeedFile({ source, name, position }) {
      const reading = led(source)
        .log.replicaSnapshotFiles()
        .read(name, position)
        .catch(refuseUnreadable);
      return { content: await reading.finally(() => led(source)) };
    },
  };
}

/**
 * The follower's side, for one leader epoch. A follower that lacks records which its leader has
 * evicted begins after them, so it needs no bucket.
 */
export class ReplicaSnapshotCopy {
  readonly #partition: Partition;
  readonly #source: SeedSource;
  readonly #isOver: () => boolean;
  /** The bytes of each file that earlier attempts have copied. A key index may have gigabytes. */
  readonly #copied = new Map<string, number>();

  constructor(partition: Partition, leaderEpoch: LeaderEpoch, isOver: () => boolean) {
    const { topicIdBytes: topicId, topicPartition } = partition;
    this.#partition = partition;
    this.#source = { topicId, partition: topicPartition.partition, leaderEpoch };
    this.#isOver = isOver;
  }

  /**
   * Run it as a truncation. Until the last step the log is as it was, or empty at the log start.
   *
   * @throws ApiError if another attempt is needed
   */
  async run(leader: SeedService): Promise<void> {
    const { log } = this.#partition;
    const replicaSnapshot = (await leader.describeSeed({
      source: this.#source,
    })) as ReplicaSnapshot;
    if (this.#isOver() || replicaSnapshot.evictedTo <= log.logEndOffset) return;
    if (
      !replicaSnapshot.files.every(({ name }) =>
        isReplicaSnapshotFile(name, replicaSnapshot.evictedTo),
      )
    )
      throw new ApiError(Errors.INVALID_REQUEST, 'the seed names a file that no seed has');
    if (!isInOrder(replicaSnapshot))
      throw new ApiError(Errors.INVALID_REQUEST, 'the seed has offsets that no log has');
    await log.truncateFullyAndStartAt(replicaSnapshot.logStartOffset);
    for (const file of replicaSnapshot.files) await this.#copy(leader, file);
    if (this.#isOver()) return;
    this.#copied.clear();
    await log.installReplicaSnapshot(replicaSnapshot);
  }

  async #copy(leader: SeedService, file: ReplicaSnapshotFile): Promise<void> {
    const { name, bytes } = file;
    for (let position = this.#copied.get(name) ?? 0; position < bytes && !this.#isOver();) {
      const { content } = await leader.readSeedFile({ source: this.#source, name, position });
      if (content.length === 0)
        throw new ApiError(Errors.OFFSET_NOT_AVAILABLE, `the leader no longer has ${name}`);
      if (!(await this.#partition.log.replicaSnapshotFiles().write(file, position, content)))
        throw new ApiError(Errors.DISK_FULL);
      position += content.length;
      this.#copied.set(name, position);
    }
  }
}
