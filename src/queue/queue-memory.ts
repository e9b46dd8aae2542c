import type { StateBudget, StateHolder, StatePool } from '../model/state-budget.ts';
import { WEIGHTS } from './weights.ts';

/**
 * A queue may hold `times` what is free below a `share` of the budget. So the largest queue stops
 * first and leaves room for smaller ones, and no queue need know of another.
 */
interface Threshold {
  readonly share: number;
  readonly times: number;
}

/** Alone, a queue gets 25% of the budget for what it can do without. */
const EXTRAS: Threshold = { share: 0.5, times: 1 };
/** 82% for new jobs. */
const NEW_JOBS: Threshold = { share: 0.9, times: 10 };
/** 90% for stored jobs, so that it can load again all that it has begun. */
const STORED_JOBS: Threshold = { share: 0.95, times: 20 };
/** Jobs that have begun may grow by this share of the budget beyond the room for new ones. */
const SLACK_SHARE = 0.03;
/** All queues have equal parts of this share, however full the node is. */
const RESERVE_SHARE = 0.05;
/** A small queue may exceed the budget up to this share, so that a healthy one goes on. */
const OVERDRAFT_SHARE = 1.1;
const SMALL_SHARE = 1 / 64;
const READ_AHEAD_SHARE = 0.2;
/** For the fixed cost of queues. New ones are refused well before old ones find no place. */
const FIXED_SHARE = { created: 0.55, led: 0.7 };
/** Idle partitions stay open within both of these. */
const OPEN_SHARE = 1 / 32;
const MAX_OPEN_BYTES = 8 * 1024 ** 2;
/** Every node can spare this much, whatever its settings say. */
const MIN_BYTES = 1024 ** 2;

export const StateKind = {
  queues: 'queues',
  open: 'open-queues',
  jobs: 'jobs',
  stored: 'stored-jobs',
  readAhead: 'job-records',
  stacks: 'stack-traces',
} as const;

/** Whether a broker can carry so many queues, and lead and store so many of their partitions. */
export const queuesFit = ({ heap }: StateBudget, queues: number, partitions: number): boolean =>
  queues * WEIGHTS.queue + partitions * (WEIGHTS.partition + WEIGHTS.storedPartition) <=
  Math.max(MIN_BYTES, FIXED_SHARE.created * heap.limitBytes);

/** What one queue may take of its node's budget for state. */
export class QueueMemory {
  readonly budget: StateBudget;
  /** Its partitions that wait for memory. They go before new jobs. */
  unloadedCount = 0;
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
    const shared = this.unloadedCount > 0 ? 0 : roomBelow(NEW_JOBS, pool, own);
    return Math.max(shared, this.#reserveIn(pool) - own);
  }

  /** Whether even the jobs that have begun must not grow. */
  get isCramped(): boolean {
    const { heap } = this.budget;
    return this.roomIn(heap) < -SLACK_SHARE * Math.max(MIN_BYTES, heap.limitBytes);
  }

  /** Whether it can afford more ready keys than its workers need. */
  get hasPlenty(): boolean {
    const { heap } = this.budget;
    const own = heap.heldBytes(StateKind.jobs, this.#name);
    return roomBelow(EXTRAS, heap, own) > 0 || own < this.#reserveIn(heap);
  }

  /** Whether it may open a partition whose jobs take so much. */
  mayOpen(jobBytes: number): boolean {
    const { heap } = this.budget;
    const bytes = WEIGHTS.openPartition + jobBytes;
    const heldBy = (...name: string[]): number =>
      heap.heldBytes(StateKind.open, ...name) + heap.heldBytes(StateKind.jobs, ...name);
    const own = heldBy(this.#name);
    if (bytes <= roomBelow(STORED_JOBS, heap, own)) return true;
    if (heldBy() + bytes <= Math.max(MIN_BYTES, RESERVE_SHARE * heap.limitBytes)) return true;
    // Its open partitions do not count, or those that keep a job would shut out the others.
    const allJobBytes = heap.heldBytes(StateKind.jobs, this.#name) + jobBytes;
    const isSmall = allJobBytes <= this.#reserveIn(heap) + SMALL_SHARE * heap.limitBytes;
    return isSmall && heap.heldBytes() + bytes <= OVERDRAFT_SHARE * heap.limitBytes;
  }

  /** Whether the node can keep one more partition, if only at rest. */
  get mayLead(): boolean {
    const { heap } = this.budget;
    return (
      heap.heldBytes(StateKind.queues) < Math.max(MIN_BYTES, FIXED_SHARE.led * heap.limitBytes)
    );
  }

  get keepsIdleOpen(): boolean {
    const { heap } = this.budget;
    const bytes = heap.heldBytes(StateKind.open) + WEIGHTS.openPartition;
    return bytes <= Math.min(MAX_OPEN_BYTES, OPEN_SHARE * heap.limitBytes);
  }

  /** If not, all queues of the node read only a little ahead. */
  get readsFreely(): boolean {
    return readsFreely(this.budget.heap) && readsFreely(this.budget.offHeap);
  }

  /** Whether the search for stored blocked records may go on. */
  get mayScan(): boolean {
    const { offHeap } = this.budget;
    return offHeap.heldBytes(StateKind.jobs) < Math.max(MIN_BYTES, offHeap.limitBytes);
  }

  #reserveIn({ limitBytes }: StatePool): number {
    return (RESERVE_SHARE * limitBytes) / Math.max(1, this.#queueCount());
  }
}

const roomBelow = ({ share, times }: Threshold, pool: StatePool, own: number): number =>
  (times * (share * pool.limitBytes - pool.heldBytes()) - own) / (times + 1);

const readsFreely = (pool: StatePool): boolean =>
  pool.heldBytes(StateKind.readAhead) < READ_AHEAD_SHARE * pool.limitBytes &&
  pool.heldBytes() < STORED_JOBS.share * pool.limitBytes;
