import { type Clock, FileError } from '../env/ports.ts';
import { isSeedFile, type Seed, type SeedFile } from '../log/write/seed-files.ts';
import { ApiError, Errors, type ProtocolError } from '../model/errors.ts';
import type { LeaderEpoch } from '../model/ids.ts';
import type { SeedService, SeedSource } from '../rpc/generated/varve/internal/v1/tier.ts';
import type { Partition } from './partition.ts';

function refuseUnreadable(error: unknown): never {
  if (!(error instanceof FileError)) throw error;
  throw new ApiError(Errors.KAFKA_STORAGE_ERROR, `the leader's disk fails: ${error.message}`);
}

/** The leader's side. `find` gives the partition, or why this broker does not lead it. */
export function seedService(
  clock: Clock,
  find: (source: SeedSource) => Partition | ProtocolError,
): SeedService {
  const led = (source: SeedSource | undefined): Partition => {
    const found = source === undefined ? Errors.INVALID_REQUEST : find(source);
    if (!('log' in found)) throw new ApiError(found);
    found.leader!.seededAtMs = clock.monotonicMs();
    return found;
  };
  // After each read the partition is looked up again, as another log may have its folder by then.
  return {
    async describeSeed({ source }) {
      const seed = await led(source)
        .log.seedFiles()
        .describe()
        .catch(refuseUnreadable)
        .finally(() => led(source));
      if (seed === undefined) throw new ApiError(Errors.OFFSET_NOT_AVAILABLE);
      return seed;
    },
    async readSeedFile({ source, name, position }) {
      const reading = led(source).log.seedFiles().read(name, position).catch(refuseUnreadable);
      return { content: await reading.finally(() => led(source)) };
    },
  };
}

/**
 * The follower's side, for one leader epoch. A follower that lacks records which its leader has
 * evicted begins behind them, so it needs no bucket.
 */
export class SeedCopy {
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
    const seed = (await leader.describeSeed({ source: this.#source })) as Seed;
    if (this.#isOver() || seed.evictedTo <= log.logEndOffset) return;
    if (!seed.files.every(({ name }) => isSeedFile(name, seed.evictedTo)))
      throw new ApiError(Errors.INVALID_REQUEST, 'the seed names a file that no seed has');
    await log.truncateFullyAndStartAt(seed.logStartOffset);
    for (const file of seed.files) await this.#copy(leader, file);
    if (this.#isOver()) return;
    this.#copied.clear();
    await log.installSeed(seed);
  }

  async #copy(leader: SeedService, file: SeedFile): Promise<void> {
    const { name, bytes } = file;
    for (let position = this.#copied.get(name) ?? 0; position < bytes && !this.#isOver(); ) {
      const { content } = await leader.readSeedFile({ source: this.#source, name, position });
      if (content.length === 0)
        throw new ApiError(Errors.OFFSET_NOT_AVAILABLE, `the leader no longer has ${name}`);
      if (!(await this.#partition.log.seedFiles().write(file, position, content)))
        throw new ApiError(Errors.DISK_FULL);
      position += content.length;
      this.#copied.set(name, position);
    }
  }
}
