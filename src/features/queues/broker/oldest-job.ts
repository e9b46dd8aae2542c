import { ApiError } from '../../../base/model/errors.ts';
import type { Partition } from '../../../core/replication/partition.ts';
import type { PartitionJobs } from '../rules/partition-jobs.ts';
import { JobRecords } from './job-records.ts';
import type { QueueDeps } from './queue-deps.ts';

type Start = Pick<PartitionJobs, 'startOffset'>;

/** The age of the oldest unfinished job of a partition, and whether it holds retention up. */
export class OldestJob {
  readonly #queue: string;
  readonly #partition: Partition;
  readonly #jobs: Start;
  readonly #records: JobRecords;
  readonly #deps: QueueDeps;
  #oldest: { readonly offset: number; readonly timestampMs: number } | undefined;

  constructor(queue: string, partition: Partition, jobs: Start, deps: QueueDeps) {
    this.#queue = queue;
    this.#partition = partition;
    this.#jobs = jobs;
    this.#records = new JobRecords(queue, partition, deps.reads);
    this.#deps = deps;
  }

  /** Undefined if there is none, or it cannot be read. */
  async timestampMs(): Promise<number | undefined> {
    const { log } = this.#partition;
    const offset = Math.max(this.#jobs.startOffset, log.logStartOffset);
    if (offset >= this.#partition.readableEnd('read_committed')) return undefined;
    if (this.#oldest?.offset === offset) return this.#oldest.timestampMs;
    try {
      const timestampMs = await this.#records.timestampAt(offset);
      // A record may have no timestamp.
      if (timestampMs === undefined || timestampMs < 0) return undefined;
      this.#oldest = { offset, timestampMs };
      return timestampMs;
    } catch (error) {
      // The reader reports it as an obstacle.
      if (error instanceof ApiError) return undefined;
      throw error;
    }
  }

  exceedsRetention(oldestMs: number): boolean {
    const { config, logStartOffset, logEndOffset } = this.#partition.log;
    const { cleanupPolicy, retentionMs, retentionBytes } = config;
    const isHeld = this.#deps.holdsRetention(this.#queue, this.#partition.topicPartition.topic);
    if (!isHeld || !cleanupPolicy.includes('delete')) return false;
    // An estimate, which is good once retention has come close to the oldest job.
    const share = (logEndOffset - this.#jobs.startOffset) / (logEndOffset - logStartOffset);
    return (
      (retentionMs >= 0 && this.#deps.clock.wallMs() - oldestMs > retentionMs) ||
      (retentionBytes >= 0 && share * this.#partition.totalBytes > retentionBytes)
    );
  }
}
