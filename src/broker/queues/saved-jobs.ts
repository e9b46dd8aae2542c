import { CorruptError } from '../../codec/reader.ts';
import type { Log } from '../../log/log.ts';
import type { QueueStart } from '../../metadata/metadata-records.ts';
import { ApiError, Errors } from '../../model/errors.ts';
import type { Offset } from '../../model/ids.ts';
import { historyOf, sharedEnd } from '../../queue/epoch-history.ts';
import { type JobChanges, PartitionJobs, type Stored } from '../../queue/partition-jobs.ts';
import type { Partition } from '../../replication/partition.ts';
import type { QueueLeader } from '../../rpc/generated/varve/internal/v1/queue_state.ts';
import type { QueueDeps } from './queue-deps.ts';

/** The jobs of a partition, as their only writer holds them. Its methods reject with `ApiError`. */
export class SavedJobs {
  readonly jobs: PartitionJobs;
  /** The oldest offset that the stored state counts as unfinished. */
  startOffset: number;
  /** Where the queue began, or was last reset to. */
  readonly firstOffset: number;
  readonly #leader: QueueLeader;
  readonly #stateEpoch: number;
  readonly #log: Log;
  readonly #deps: QueueDeps;
  #serial = 0;

  private constructor(
    jobs: PartitionJobs,
    firstOffset: number,
    writer: { readonly leader: QueueLeader; readonly stateEpoch: number },
    log: Log,
    deps: QueueDeps,
  ) {
    this.jobs = jobs;
    this.firstOffset = firstOffset;
    this.startOffset = jobs.startOffset;
    this.#leader = writer.leader;
    this.#stateEpoch = writer.stateEpoch;
    this.#log = log;
    this.#deps = deps;
  }

  /** Whether no leader has loaded this state before. */
  get isNew(): boolean {
    return this.#stateEpoch === 1;
  }

  /** Fences every earlier writer. */
  static async load(
    queueId: number,
    partition: Partition,
    start: QueueStart | undefined,
    deps: QueueDeps,
  ): Promise<SavedJobs> {
    const { topicId, topicPartition, leaderEpoch, log } = partition;
    const leader = { queueId, topicId, partition: topicPartition.partition, leaderEpoch };
    const coordinator = await deps.coordinatorOf(queueId);
    const first = Math.min(start?.offset ?? 0, log.logEndOffset);
    const { stateEpoch, progress } = await coordinator.loadQueueState({
      leader,
      startEpoch: start?.epoch ?? 0,
      start: { nextOffset: first, epochs: historyOf(log.leaderEpochs.entries, first), chunks: [] },
    });
    const { nextOffset, epochs, chunks } = progress!;
    const end = sharedEnd(epochs, log.leaderEpochs.entries, log.logEndOffset);
    try {
      const jobs = new PartitionJobs(nextOffset, chunks, end);
      // What retention has deleted before the queue began was never a job.
      if (nextOffset === 0) jobs.skipTo(log.logStartOffset);
      for (const drop of jobs.drops.values()) {
        const isThere = drop.offset < log.logEndOffset;
        if (!isThere || log.leaderEpochs.epochAt(drop.offset as Offset) !== drop.leaderEpoch)
          jobs.removeDrop(drop);
      }
      return new SavedJobs(jobs, first, { leader, stateEpoch }, log, deps);
    } catch (cause) {
      if (!(cause instanceof CorruptError)) throw cause;
      throw new ApiError(Errors.CORRUPT_MESSAGE, cause.message, { cause });
    }
  }

  /** Stores all changes so far, and returns them. Only one call may be under way. */
  async save(stored: Stored): Promise<JobChanges> {
    const changes = this.jobs.takeChanges(stored);
    const { nextOffset, chunks } = changes;
    const epochs = historyOf(this.#log.leaderEpochs.entries, nextOffset);
    const request = {
      leader: this.#leader,
      stateEpoch: this.#stateEpoch,
      serial: ++this.#serial,
      progress: { nextOffset, epochs, chunks },
    };
    try {
      await (await this.#deps.coordinatorOf(this.#leader.queueId)).saveQueueState(request);
    } catch (error) {
      this.jobs.restore(changes);
      throw error;
    }
    this.jobs.confirm(changes);
    this.startOffset = changes.startOffset;
    return changes;
  }
}
