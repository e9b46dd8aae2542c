import type { StateBudget, StateHolder, StatePool } from '../../../base/model/state-budget.ts';
import { OVERDRAFT_SHARE } from '../../../base/model/state-steps.ts';
import { WEIGHTS } from './weights.ts';

/**
 * A queue may hold `times` what is free below a `share` of the budget. So the largest queue stops
 * first and leaves room for smaller ones, and no queue need know of another.
 */
interface Threshold {
  readonly share: number;
  readonly times: number;
}

/** What a queue may do, by its jobs. Alone it gets 25%, 82% and 90% of the budget. */
const THRESHOLDS = {
  extraKeys: { share: 0.5, times: 1 },
  newJobs: { share: 0.9, times: 10 },
  /** Above `newJobs`, so that it can load again all that it has begun. */
  storedJobs: { share: 0.95, times: 20 },
} as const;

/** Shares of the budget. */
const SHARES = {
  /** Jobs that have begun may grow by this much beyond the room for new ones. */
  slack: 0.03,
  /** All queues have equal parts of this, however full the node is. */
  reserve: 0.05,
  /** A queue with no more beyond its reserve may use the overdraft, so that a healthy one goes on. */
  smallQueue: 1 / 64,
  /** Outside the heap, too. Above the first, queues read little ahead, and above the second nothing. */
  readAhead: 0.2,
  mostReadAhead: 0.5,
  /**
   * What a coordinator stores for the leaders of its queues. After a failover that must fit beside
   * the `newJobs` of another node, within `STATE_STEPS.leaveShardsUnloaded`.
   */
  coordinated: 0.3,
  idleOpenPartitions: 1 / 32,
  /** For the fixed cost of queues. `queuesFit` refuses new ones well before that. */
  ledQueues: 0.7,
} as const;
const MAX_IDLE_OPEN_BYTES = 8 * 1024 ** 2;
/** Every node can spare this much, whatever its settings say. */
const MIN_BYTES = 1024 ** 2;
const MIN_BATCH_BYTES = 256 * 1024;

export const StateKind = {
  queues: 'queues',
  open: 'open-queues',
  jobs: 'jobs',
  stored: 'stored-jobs',
  readAhead: 'job-records',
  stacks: 'stack-traces',
} as const;

/** How much more a coordinator can store. It refuses no save, so its leaders must stop in time. */
export function freeForStoredJobs({ heap, offHeap }: StateBudget): number {
  const freeIn = (pool: StatePool, share: number): number =>
    bytesOf(share, pool) - pool.heldBytes(StateKind.stored);
  return Math.floor(Math.max(0, Math.min(freeIn(heap, SHARES.coordinated), freeIn(offHeap, 1))));
}

/** What one queue may take of its node's budget for state, and of its coordinator's. */
export class QueueMemory {
  readonly budget: StateBudget;
  /** Its partitions that wait for memory. They go before new jobs. */
  unloadedCount = 0;
  /** Its coordinator's `freeForStoredJobs`, as of the last save. */
  coordinatorFreeBytes: number = Number.POSITIVE_INFINITY;
  readonly #name: string;
  readonly #queueCount: () => number;

  constructor(name: string, budget: StateBudget, queueCount: () => number) {
    this.budget = budget;
    this.#name = name;
    this.#queueCount = queueCount;
  }

  holder(kind: string): StateHolder {
    return { kind, name: this.#name };
  }

  /** How much its jobs may grow by. Not above 0 if the queue has to wait. */
  roomIn(pool: StatePool): number {
    const own = pool.heldBytes(StateKind.jobs, this.#name);
    const shared = this.unloadedCount > 0 ? 0 : roomBelow(THRESHOLDS.newJobs, pool, own);
    return Math.max(Math.min(shared, this.#roomAtCoordinator), this.#reserveIn(pool) - own);
  }

  get waitsForCoordinator(): boolean {
    return this.#roomAtCoordinator <= 0;
  }

  /** Whether even the jobs that have begun must not grow. */
  get isCramped(): boolean {
    const { heap } = this.budget;
    return this.roomIn(heap) < -SHARES.slack * bytesOf(1, heap);
  }

  /** Whether it can afford more ready keys than its workers need. */
  get hasPlenty(): boolean {
    const { heap } = this.budget;
    const own = heap.heldBytes(StateKind.jobs, this.#name);
    return roomBelow(THRESHOLDS.extraKeys, heap, own) > 0 || own < this.#reserveIn(heap);
  }

  /** Whether it may open a partition whose jobs take so much. */
  mayOpen(jobBytes: number): boolean {
    const { heap } = this.budget;
    const bytes = WEIGHTS.openPartition + jobBytes;
    const heldBy = (...name: string[]): number =>
      heap.heldBytes(StateKind.open, ...name) + heap.heldBytes(StateKind.jobs, ...name);
    return (
      bytes <= roomBelow(THRESHOLDS.storedJobs, heap, heldBy(this.#name)) ||
      heldBy() + bytes <= bytesOf(SHARES.reserve, heap) ||
      (this.#isSmallWith(jobBytes) && heap.heldBytes() + bytes <= OVERDRAFT_SHARE * heap.limitBytes)
    );
  }

  /** Whether the node can keep one more partition, if only at rest. */
  get mayLead(): boolean {
    const { heap } = this.budget;
    return heap.heldBytes(StateKind.queues) < bytesOf(SHARES.ledQueues, heap);
  }

  get keepsIdleOpen(): boolean {
    const { heap } = this.budget;
    const bytes = heap.heldBytes(StateKind.open) + WEIGHTS.openPartition;
    return bytes <= Math.min(MAX_IDLE_OPEN_BYTES, SHARES.idleOpenPartitions * heap.limitBytes);
  }

  /** If not, all queues of the node read only a little ahead. */
  get readsFreely(): boolean {
    return readsFreely(this.budget.heap) && readsFreely(this.budget.offHeap);
  }

  /** How much of a decompressed batch a partition may keep. The rest waits compressed. */
  get batchBytes(): number {
    const { offHeap } = this.budget;
    const room = SHARES.readAhead * offHeap.limitBytes - offHeap.heldBytes(StateKind.readAhead);
    return Math.max(MIN_BATCH_BYTES, room);
  }

  /** If not, a queue of the node has records only while a worker waits for them. */
  get mayKeepRecords(): boolean {
    const { offHeap } = this.budget;
    return offHeap.heldBytes(StateKind.readAhead) < bytesOf(SHARES.mostReadAhead, offHeap);
  }

  /** Whether the search for stored blocked records may go on. */
  get mayScan(): boolean {
    const { offHeap } = this.budget;
    return offHeap.heldBytes(StateKind.jobs) < bytesOf(1, offHeap);
  }

  get #roomAtCoordinator(): number {
    const own = this.budget.heap.heldBytes(StateKind.jobs, this.#name);
    return roomOf(THRESHOLDS.newJobs, this.coordinatorFreeBytes, own);
  }

  /** Its open partitions do not count, or those that keep a job would shut out the others. */
  #isSmallWith(jobBytes: number): boolean {
    const { heap } = this.budget;
    const bytes = heap.heldBytes(StateKind.jobs, this.#name) + jobBytes;
    return bytes <= this.#reserveIn(heap) + SHARES.smallQueue * heap.limitBytes;
  }

  #reserveIn({ limitBytes }: StatePool): number {
    return (SHARES.reserve * limitBytes) / Math.max(1, this.#queueCount());
  }
}

const bytesOf = (share: number, pool: StatePool): number =>
  Math.max(MIN_BYTES, share * pool.limitBytes);

const roomOf = ({ times }: Threshold, freeBytes: number, own: number): number =>
  (times * freeBytes - own) / (times + 1);

const roomBelow = (threshold: Threshold, pool: StatePool, own: number): number =>
  roomOf(threshold, threshold.share * pool.limitBytes - pool.heldBytes(), own);

const readsFreely = (pool: StatePool): boolean =>
  pool.heldBytes(StateKind.readAhead) < SHARES.readAhead * pool.limitBytes &&
  pool.heldBytes() < THRESHOLDS.storedJobs.share * pool.limitBytes;
