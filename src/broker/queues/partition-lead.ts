import type { QueueStart } from '../../metadata/metadata-records.ts';
import { type QueueImage, startIn } from '../../metadata/queues.ts';
import { ApiError, Errors } from '../../model/errors.ts';
import type { Offset } from '../../model/ids.ts';
import type { Partition, Subscription } from '../../replication/partition.ts';
import type { QueuePartition as Description } from '../../rpc/generated/varve/v1/admin.ts';
import { copiedEndOf } from './copy-gate.ts';
import type { CopiedEnd, PartitionOwner, QueueDeps } from './queue-deps.ts';
import { QueuePartition } from './queue-partition.ts';
import { QueueRetrier } from './queue-retrier.ts';
import { SavedJobs } from './saved-jobs.ts';

interface Start {
  readonly placed: QueueStart | undefined;
  readonly copiedEnd: CopiedEnd;
}

/** What a lead tells its queue. */
export interface LeadEvents {
  readonly queue: QueueImage;
  wake(): void;
  released(): void;
  /** The jobs of the partition are loaded. */
  opened(partition: QueuePartition): void;
  /** The jobs of the partition no longer count. */
  closed(partition: QueuePartition): void;
}

/**
 * One partition of a queue for as long as this broker leads it in one epoch, and no reset comes. It
 * loads the jobs, and loads them again if a late load of its own has fenced it, or after an
 * unexpected error.
 */
export class PartitionLead {
  readonly #start: Start;
  readonly #partition: Partition;
  readonly #events: LeadEvents;
  readonly #deps: QueueDeps;
  readonly #ending = new AbortController();
  readonly #retrier: QueueRetrier;
  readonly #subscription: Subscription;
  #open: { readonly partition: QueuePartition; close(): void } | undefined;

  constructor(partition: Partition, events: LeadEvents, deps: QueueDeps) {
    this.#partition = partition;
    this.#events = events;
    this.#deps = deps;
    this.#start = this.#currentStart();
    this.#retrier = new QueueRetrier('its state cannot be loaded', deps, this.#ending.signal);
    this.#subscription = {
      // A queue needs no tombstones, so it holds up no compaction.
      nextOffset: Number.POSITIVE_INFINITY as Offset,
      appended() {},
      offsetsMoved: () => events.wake(),
      ended: () => this.end(),
    };
    partition.subscribe(this.#subscription);
    deps.background('lead a partition of a queue', this.#lead());
  }

  get isEnded(): boolean {
    return this.#ending.signal.aborted;
  }

  /** Whether the metadata now say that the queue begins elsewhere. */
  get isOutdated(): boolean {
    const { placed, copiedEnd } = this.#currentStart();
    return placed?.epoch !== this.#start.placed?.epoch || copiedEnd !== this.#start.copiedEnd;
  }

  /** Retention must keep the records from here on. */
  get startOffset(): number {
    return this.#open?.partition.startOffset ?? 0;
  }

  /** Undefined while the first load is under way. */
  async describe(): Promise<Description | undefined> {
    const { obstacle } = this.#retrier;
    if (this.#open !== undefined || obstacle === '') return await this.#open?.partition.describe();
    const counts = { waiting: 0, blocked: 0, running: 0, retrying: 0, dying: 0, startOffset: -1 };
    return {
      ...this.#partition.topicPartition,
      ...counts,
      oldestMs: undefined,
      holdsRetention: false,
      obstacle,
    };
  }

  end(): void {
    this.#ending.abort();
    this.#partition.unsubscribe(this.#subscription);
    this.#open?.close();
  }

  #currentStart(): Start {
    const { queue } = this.#events;
    const { topicId, topicPartition } = this.#partition;
    return {
      placed: startIn(queue, topicId, topicPartition.partition),
      copiedEnd: copiedEndOf(this.#deps.replicas.image, queue, this.#partition),
    };
  }

  async #lead(): Promise<void> {
    while (!this.isEnded) {
      try {
        const saved = await SavedJobs.load(
          this.#events.queue.queueId,
          this.#partition,
          this.#start.placed,
          this.#deps,
        );
        if (this.isEnded) return;
        this.#retrier.succeeded();
        await this.#serve(saved);
      } catch (error) {
        await this.#retrier.failed(this.#reported(error));
      }
    }
  }

  /** Resolves at the end of the leadership, and rejects if work of the partition fails. */
  #serve(saved: SavedJobs): Promise<void> {
    const events = this.#events;
    const closing = new AbortController();
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const close = (): void => {
      if (closing.signal.aborted) return;
      closing.abort();
      this.#open = undefined;
      events.closed(partition);
      resolve();
    };
    const owner: PartitionOwner = {
      get queue() {
        return events.queue;
      },
      copiedEnd: this.#start.copiedEnd,
      signal: closing.signal,
      wake: () => events.wake(),
      released: () => events.released(),
      run: (work) =>
        void work.catch((error: unknown) => {
          reject(error);
          close();
        }),
    };
    const partition = new QueuePartition(this.#partition, saved, owner, this.#deps);
    this.#open = { partition, close };
    events.opened(partition);
    return promise;
  }

  /** A bug costs this partition its locks, and not the node. */
  #reported(cause: unknown): ApiError {
    if (cause instanceof ApiError) return cause;
    const error = new Error(`a partition of queue ${this.#events.queue.name} has failed`, {
      cause,
    });
    this.#deps.background('serve a partition of a queue', Promise.reject(error));
    return new ApiError(Errors.UNKNOWN_SERVER_ERROR);
  }
}
