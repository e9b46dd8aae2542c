import { CorruptError } from '../../../base/codec/reader.ts';
import { ApiError, Errors } from '../../../base/model/errors.ts';
import type { Offset } from '../../../base/model/ids.ts';
import type { QueueLeader } from '../../../base/rpc/generated/varve/internal/v1/queue_state.ts';
import type { Log } from '../../../core/log/log.ts';
import type { QueueStart } from '../../../core/metadata/metadata-records.ts';
import type { Partition } from '../../../core/replication/partition.ts';
import { historyOf, sharedEnd } from '../rules/epoch-history.ts';
import type { Chunk } from '../rules/job-chunks.ts';
import { type JobChanges, PartitionJobs } from '../rules/partition-jobs.ts';
import { weighChunks } from '../rules/weights.ts';
import type { QueueDeps } from './queue-deps.ts';

/** The jobs of a partition, as their only writer holds them. Its methods reject with `ApiError`. */
export class SavedJobs {
  /** The oldest offset that the stored state counts as unfinished. See `open`. */
  startOffset: number;
  /** The gaps that compaction has left before this offset are counted, or were never jobs. */
  countedTo: number;
  /** Where the queue began, or was last reset to. */
  readonly firstOffset: number;
  readonly #leader: QueueLeader;
  readonly #stateEpoch: number;
  readonly #log: Log;
  readonly #deps: QueueDeps;
  /** As they were loaded, until they are decoded. */
  #chunks: readonly Chunk[];
  #jobs: PartitionJobs | undefined;
  #serial = 0;

  private constructor(
    loaded: { readonly nextOffset: number; readonly chunks: readonly Chunk[] },
    firstOffset: number,
    writer: { readonly leader: QueueLeader; readonly stateEpoch: number },
    log: Log,
    deps: QueueDeps,
  ) {
    this.#chunks = loaded.chunks;
    this.firstOffset = firstOffset;
    this.startOffset = loaded.nextOffset;
    const isNew = writer.stateEpoch === 1;
    this.countedTo = isNew ? log.compactedTo : 0;
    this.#leader = writer.leader;
    this.#stateEpoch = writer.stateEpoch;
    this.#log = log;
    this.#deps = deps;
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
    // What retention has deleted before the queue began was never a job.
    const from = nextOffset === 0 ? log.logStartOffset : Math.min(nextOffset, end);
    const writer = { leader, stateEpoch };
    const saved = new SavedJobs({ nextOffset: from, chunks }, first, writer, log, deps);
    // Where the topic has grown, other partitions wait for the stored offset.
    if (from > nextOffset && deps.replicas.image.topics.get(topicId)?.growths)
      await saved.#store(from, []);
    return saved;
  }

  /** The memory that `open` will take; 0 if nothing is stored but an offset. */
  weigh(hasThrottle: boolean): number {
    try {
      return weighChunks(this.#chunks, hasThrottle);
    } catch (cause) {
      if (!(cause instanceof CorruptError)) throw cause;
      throw new ApiError(Errors.CORRUPT_MESSAGE, cause.message, { cause });
    }
  }

  /** Decodes the jobs. If there are any, `startOffset` is right only after that. */
  open(): PartitionJobs {
    const log = this.#log;
    const jobs = new PartitionJobs(this.startOffset, this.#chunks);
    for (const drop of jobs.drops.values()) {
      const isThere = drop.offset < log.logEndOffset;
      if (!isThere || log.leaderEpochs.epochAt(drop.offset as Offset) !== drop.leaderEpoch)
        jobs.removeDrop(drop);
    }
    [this.#jobs, this.#chunks, this.startOffset] = [jobs, [], jobs.startOffset];
    return jobs;
  }

  /** There are no jobs, and all is saved. */
  rest(): void {
    this.#jobs = undefined;
  }

  /** Stores all changes so far, and returns them. Only one call may be under way. */
  async save(hasErrors: boolean): Promise<JobChanges> {
    const jobs = this.#jobs!;
    const changes = jobs.takeChanges({ hasErrors });
    try {
      await this.#store(changes.nextOffset, changes.chunks);
    } catch (error) {
      jobs.restore(changes);
      throw error;
    }
    jobs.confirm(changes);
    this.startOffset = changes.startOffset;
    return changes;
  }

  /** @param chunks those that have changed */
  async #store(nextOffset: number, chunks: JobChanges['chunks']): Promise<void> {
    const epochs = historyOf(this.#log.leaderEpochs.entries, nextOffset);
    const request = {
      leader: this.#leader,
      stateEpoch: this.#stateEpoch,
      serial: ++this.#serial,
      progress: { nextOffset, epochs, chunks },
    };
    const coordinator = await this.#deps.coordinatorOf(this.#leader.queueId);
    const { freeBytes } = await coordinator.saveQueueState(request);
    this.#deps.memory.coordinatorFreeBytes = freeBytes!;
  }
}
