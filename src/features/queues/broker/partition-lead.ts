import type { Timer } from '../../../base/env/ports.ts';
import { ApiError, Errors } from '../../../base/model/errors.ts';
import type { Offset } from '../../../base/model/ids.ts';
import { sizeText } from '../../../base/model/quantities.ts';
import type { QueuePartition as Description } from '../../../base/rpc/generated/varve/v1/admin.ts';
import { countHeldBack, countRecords } from '../../../core/broker/offsets/count-records.ts';
import type { QueueStart } from '../../../core/metadata/metadata-records.ts';
import { controlsOf, type QueueImage, startIn } from '../../../core/metadata/queues.ts';
import { movedTo } from '../../../core/metadata/store-copies.ts';
import type { Partition, Subscription } from '../../../core/replication/partition.ts';
import { copiedEndOf } from './copy-gate.ts';
import { OVERLAP_MS } from './leader-gate.ts';
import type { Loader } from './load-line.ts';
import { OldestJob } from './oldest-job.ts';
import type { CopiedEnd, PartitionOwner, QueueDeps } from './queue-deps.ts';
import { QueuePartition } from './queue-partition.ts';
import { QueueRetrier } from './queue-retrier.ts';
import { SavedJobs } from './saved-jobs.ts';

const MEMORY_POLL_MS = 500;

interface Start {
  readonly placed: QueueStart | undefined;
  readonly copiedEnd: CopiedEnd;
}

/** What a lead tells its queue. */
export interface LeadEvents {
  readonly queue: QueueImage;
  /** Whether it has workers, and is not paused. */
  readonly wantsJobs: boolean;
  wake(): void;
  released(): void;
  awaitMemory(): void;
  /** A partition has been loaded without being opened, or has ended at rest. */
  recount(): void;
  /** The resting partition has records that the queue has not looked at. */
  hasUnread(lead: PartitionLead): void;
  opened(partition: QueuePartition): void;
  /** The jobs of the partition no longer count, or it has none and rests. */
  closed(partition: QueuePartition): void;
}

export const describeUnloaded = ({ topicPartition }: Partition, obstacle: string): Description => ({
  ...topicPartition,
  ...{ waiting: 0, blocked: 0, running: 0, retrying: 0, dying: 0, startOffset: -1 },
  oldestMs: undefined,
  holdsRetention: false,
  obstacle,
});

/**
 * One partition of a queue for as long as this broker leads it in one epoch, and no reset comes. It
 * loads the jobs, and loads them again if a late load of its own has fenced it, or after an
 * unexpected error. Without jobs it may rest, and then holds little more than an offset.
 */
export class PartitionLead implements Subscription, Loader {
  isEnded = false;
  readonly #start: Start;
  readonly #beganMs: number;
  readonly #partition: Partition;
  readonly #events: LeadEvents;
  readonly #deps: QueueDeps;
  #saved: SavedJobs | undefined;
  #open: { readonly partition: QueuePartition; close(): void } | undefined;
  /** These two are set between a failure and the next load that succeeds. */
  #retrier: QueueRetrier | undefined;
  #pause: Timer | undefined;
  /** Above 0 while the stored jobs wait for so much memory. */
  #neededBytes = 0;
  /** Only at rest. */
  #oldest: OldestJob | undefined;

  constructor(partition: Partition, events: LeadEvents, deps: QueueDeps) {
    this.#partition = partition;
    this.#events = events;
    this.#deps = deps;
    this.#start = this.#currentStart();
    this.#beganMs = deps.clock.monotonicMs();
    partition.subscribe(this);
    deps.loads.add(this);
  }

  get isLoaded(): boolean {
    return this.#saved !== undefined;
  }

  get isResting(): boolean {
    return this.isLoaded && this.#open === undefined;
  }

  /** See `PartitionOwner`. */
  get overlapsPrevious(): boolean {
    const ledMs = this.#deps.clock.monotonicMs() - this.#beganMs;
    const isAlone = this.#deps.replicas.image.brokers.size === 1;
    return this.#partition.leaderEpoch > 0 && !isAlone && ledMs < OVERLAP_MS;
  }

  /** Whether the metadata now say that the queue begins elsewhere. */
  get isOutdated(): boolean {
    const { placed, copiedEnd } = this.#currentStart();
    return placed?.epoch !== this.#start.placed?.epoch || copiedEnd !== this.#start.copiedEnd;
  }

  /** Retention must keep the records from here on. */
  get startOffset(): number {
    return this.#saved?.startOffset ?? 0;
  }

  /** Why it is not loaded; empty if it is, and during the first attempt. */
  get obstacle(): string {
    if (this.#neededBytes === 0) return this.#retrier?.obstacle ?? '';
    return `its stored jobs need ${sizeText(this.#neededBytes)} of memory, which broker ${this.#deps.nodeId} lacks; let other jobs finish, give it more memory, or reset or delete the queue`;
  }

  /** As a reader it holds up no compaction; `CompactionHolds` does that on all replicas. */
  get nextOffset(): Offset {
    return Number.POSITIVE_INFINITY as Offset;
  }

  appended(): void {}

  offsetsMoved(): void {
    if (this.isResting && this.#hasUnread) this.#events.hasUnread(this);
    this.#events.wake();
  }

  ended(): void {
    this.end();
  }

  /** Undefined while the first load is under way. */
  async describe(): Promise<Description | undefined> {
    const described = await this.#describe();
    const { image } = this.#deps.replicas;
    const { name, topics } = this.#events.queue;
    const copy = movedTo(image, image.topics.get(this.#partition.topicId));
    if (described?.obstacle !== '' || copy === undefined || topics.includes(copy)) return described;
    const obstacle = `new events go to ${copy}, which has taken the place of this store; add it with "varve queue alter ${name} --add-topic ${copy}", or delete the queue`;
    return { ...described, obstacle };
  }

  async #describe(): Promise<Description | undefined> {
    if (this.#open !== undefined) return await this.#open.partition.describe();
    if (this.#saved !== undefined) return await this.#describeResting(this.#saved);
    return this.obstacle === '' ? undefined : describeUnloaded(this.#partition, this.obstacle);
  }

  /** Ends a rest if memory allows. Undefined unless it is open then. */
  open(): QueuePartition | undefined {
    if (this.isResting && this.#deps.memory.mayOpen(0)) this.#serve(this.#saved!);
    return this.#open?.partition;
  }

  /** Only for reading. A resting partition gives a snapshot, and rests on. */
  view(): QueuePartition | undefined {
    if (!this.isResting) return this.#open?.partition;
    const closing = new AbortController();
    const partition = this.#build(this.#saved!, closing);
    closing.abort();
    this.#saved!.rest();
    return partition;
  }

  /** Closes the partition if it has nothing to do. */
  rest(): void {
    if (!this.#open?.partition.isIdle || !this.#mayRest) return;
    if (this.#hasUnread && this.#events.wantsJobs) return;
    this.#open.close();
    this.#saved!.rest();
    this.offsetsMoved();
  }

  /** Forgets what is not stored, as a change of leader does. */
  unload(): void {
    const detail = 'its coordinator waits for memory';
    this.#failed(new ApiError(Errors.COORDINATOR_LOAD_IN_PROGRESS, detail));
  }

  end(): void {
    const { isResting } = this;
    this.isEnded = true;
    this.#saved = undefined;
    this.#pause?.cancel();
    this.#need(0);
    this.#partition.unsubscribe(this);
    this.#open?.close();
    if (isResting) this.#events.recount();
  }

  async load(): Promise<void> {
    if (this.isEnded) return;
    const { memory } = this.#deps;
    if (this.#neededBytes > 0 && !memory.mayOpen(this.#neededBytes))
      return this.#loadAfter(MEMORY_POLL_MS);
    try {
      const { queue } = this.#events;
      const saved = await SavedJobs.load(
        queue.queueId,
        this.#partition,
        this.#start.placed,
        this.#deps,
      );
      if (this.isEnded) return;
      const bytes = saved.weigh(controlsOf(queue).perKey !== undefined);
      [this.#retrier, this.#pause] = [undefined, undefined];
      this.#need(bytes > 0 && !memory.mayOpen(bytes) ? bytes : 0);
      if (this.#neededBytes > 0) return this.#loadAfter(MEMORY_POLL_MS);
      this.#saved = saved;
      if (bytes > 0 || memory.keepsIdleOpen || !this.#mayRest) return this.#serve(saved);
      this.#events.recount();
      this.offsetsMoved();
    } catch (error) {
      this.#failed(error);
    }
  }

  get #hasUnread(): boolean {
    return this.startOffset < this.#partition.log.logEndOffset;
  }

  /** The copy of a store has to watch its source. */
  get #mayRest(): boolean {
    return this.#start.copiedEnd === undefined;
  }

  #currentStart(): Start {
    const { queue } = this.#events;
    const { topicId, topicPartition } = this.#partition;
    return {
      placed: startIn(queue, topicId, topicPartition.partition),
      copiedEnd: copiedEndOf(this.#deps.replicas.image, queue, this.#partition),
    };
  }

  async #describeResting(saved: SavedJobs): Promise<Description> {
    const partition = this.#partition;
    const { startOffset, firstOffset } = saved;
    const empty = {
      ...describeUnloaded(partition, ''),
      startOffset,
      ...(firstOffset > 0 && { firstOffset }),
    };
    if (!this.#hasUnread) return empty;
    const isHeldUp = this.#events.wantsJobs && !this.#deps.memory.mayOpen(0);
    this.#oldest ??= new OldestJob(this.#events.queue.name, partition, saved, this.#deps);
    const oldest = this.#oldest;
    const oldestMs = await oldest.timestampMs();
    return {
      ...empty,
      waiting: (await countRecords(partition, startOffset)) + (await countHeldBack(partition)),
      oldestMs,
      holdsRetention: oldestMs !== undefined && oldest.exceedsRetention(oldestMs),
      obstacle: isHeldUp ? `broker ${this.#deps.nodeId} has no memory to begin its jobs` : '',
    };
  }

  #need(bytes: number): void {
    this.#deps.memory.unloadedCount += Math.sign(bytes) - Math.sign(this.#neededBytes);
    this.#neededBytes = bytes;
  }

  #failed(cause: unknown): void {
    const error = this.#reported(cause);
    this.#saved = undefined;
    this.#need(0);
    this.#open?.close();
    this.#retrier ??= new QueueRetrier('its state cannot be loaded', this.#deps);
    this.#loadAfter(this.#retrier.note(error));
  }

  #loadAfter(ms: number): void {
    if (!this.isEnded) this.#pause = this.#deps.timers.after(ms, () => this.#deps.loads.add(this));
  }

  #serve(saved: SavedJobs): void {
    const events = this.#events;
    const closing = new AbortController();
    const close = (): void => {
      closing.abort();
      this.#open = undefined;
      events.closed(partition);
    };
    const partition = this.#build(saved, closing);
    this.#open = { partition, close };
    this.#oldest = undefined;
    events.opened(partition);
  }

  #build(saved: SavedJobs, closing: AbortController): QueuePartition {
    const events = this.#events;
    const owner: PartitionOwner = {
      get queue() {
        return events.queue;
      },
      copiedEnd: this.#start.copiedEnd,
      overlapsPrevious: () => this.overlapsPrevious,
      signal: closing.signal,
      wake: () => events.wake(),
      released: () => events.released(),
      awaitMemory: () => events.awaitMemory(),
      run: (work) =>
        void work.catch((error: unknown) => {
          if (!closing.signal.aborted) this.#failed(error);
        }),
    };
    return new QueuePartition(this.#partition, saved, owner, this.#deps);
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
