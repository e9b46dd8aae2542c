import type { StateHolder } from '../../../base/model/state-budget.ts';
import { MAX_UNFINISHED, type PartitionJobs } from '../rules/partition-jobs.ts';
import { type QueueMemory, StateKind } from '../rules/queue-memory.ts';
import { BLOCKED_RECORD_BYTES, WEIGHTS } from '../rules/weights.ts';
import type { PartitionOwner } from './queue-deps.ts';

/** A partition grows by this much at most before it looks at the budget again. */
const STEP_BYTES = 16 * 1024;
/** It bounds the pause of a list or a drop, which go through all blocked records. */
const MAX_BLOCKED = 8_000_000;
/** So many keys that wait only for a worker keep a partition busy. */
const ENOUGH_KEYS = 256;
/** The search for blocked records may always find so many, or no key might ever go on. */
const MIN_FOUND = 10_000;

/** Charges an open partition to the node's budget, and says whether it may grow. */
export class PartitionMemory {
  readonly #jobs: PartitionJobs;
  readonly #owner: PartitionOwner;
  readonly #queue: QueueMemory;
  readonly #holders: Readonly<Record<'open' | 'jobs' | 'readAhead' | 'stacks', StateHolder>>;
  /** Below these there is room, as of the last charge. */
  #maxHeapBytes = 0;
  #maxBlocked = 0;
  #hasPlenty = true;

  constructor(jobs: PartitionJobs, owner: PartitionOwner, queue: QueueMemory) {
    this.#jobs = jobs;
    this.#owner = owner;
    this.#queue = queue;
    const giveWay = (): number => {
      const bytes = jobs.dropStacks();
      this.charge();
      return bytes;
    };
    this.#holders = {
      open: queue.holder(StateKind.open),
      jobs: queue.holder(StateKind.jobs),
      readAhead: queue.holder(StateKind.readAhead),
      stacks: { ...queue.holder(StateKind.stacks), isCache: true, giveWay },
    };
    const { heap, offHeap } = queue.budget;
    heap.charge(this.#holders.open, WEIGHTS.openPartition);
    this.charge();
    owner.signal.addEventListener('abort', () => {
      for (const holder of Object.values(this.#holders))
        for (const pool of [heap, offHeap]) pool.release(holder);
    });
  }

  /** Why it reads no new records; empty if it does, or has no need to. */
  get obstacle(): string {
    if (this.#jobs.size >= MAX_UNFINISHED)
      return `it has ${MAX_UNFINISHED} unfinished jobs, and begins no more`;
    if (this.#jobs.blockedCount >= MAX_BLOCKED)
      return `${MAX_BLOCKED} records wait for earlier jobs of their keys, so it reads no further`;
    if (this.mayAddJob() && this.#mayBlock()) return '';
    if ((this.#jobs.throttle?.restingBytes ?? 0) > this.#jobs.heapBytes / 2)
      return "the keys that `perKey.rate` still counts fill the queue's share of the broker's memory, so it begins no more jobs until they have recovered; shorten the rate's period, or give the broker more memory";
    const whose = this.#queue.waitsForCoordinator ? 'its coordinator' : 'the broker';
    return `the queue's unfinished jobs fill its share of ${whose}'s memory, so it begins no more`;
  }

  get mayScan(): boolean {
    return this.#jobs.blockedCount < MIN_FOUND || this.#queue.mayScan;
  }

  get readsFreely(): boolean {
    return this.#queue.readsFreely;
  }

  get batchBytes(): number {
    return this.#queue.batchBytes;
  }

  isCramped(): boolean {
    this.charge();
    return this.#jobs.isCramped;
  }

  /** Whether it may look at another new record. Hot path. */
  mayBegin(): boolean {
    if (!this.#hasPlenty && this.#jobs.waiting.unblockedCount >= ENOUGH_KEYS) return false;
    return this.mayAddJob() && this.#mayBlock();
  }

  mayAddJob(): boolean {
    const { size, heapBytes } = this.#jobs;
    if (size >= MAX_UNFINISHED) return false;
    if (heapBytes >= this.#maxHeapBytes) this.charge();
    return heapBytes < this.#maxHeapBytes || this.#wait();
  }

  /** Call it after the jobs have changed. */
  charge(): void {
    if (this.#owner.signal.aborted) return;
    const { heap, offHeap } = this.#queue.budget;
    const { heapBytes, stackBytes, blockedCount, drops } = this.#jobs;
    heap.charge(this.#holders.jobs, heapBytes);
    heap.charge(this.#holders.stacks, stackBytes);
    offHeap.charge(this.#holders.jobs, blockedCount * BLOCKED_RECORD_BYTES);
    const blockable = Math.min(STEP_BYTES, this.#queue.roomIn(offHeap)) / BLOCKED_RECORD_BYTES;
    // A partition without jobs may take one record, so it never depends on another. Its drops end
    // only when it reads on.
    const leastBytes = drops.size * WEIGHTS.drop + 1;
    this.#maxHeapBytes = Math.max(
      leastBytes,
      heapBytes + Math.min(STEP_BYTES, this.#queue.roomIn(heap)),
    );
    this.#maxBlocked = Math.max(1, Math.min(MAX_BLOCKED, blockedCount + blockable));
    this.#hasPlenty = this.#queue.hasPlenty;
    this.#jobs.isCramped = this.#queue.isCramped;
  }

  /** Sets the total of the records that are at hand or being read. */
  chargeRecords(offers: number, bytes: number): void {
    if (this.#owner.signal.aborted) return;
    const { heap, offHeap } = this.#queue.budget;
    heap.charge(this.#holders.readAhead, offers * WEIGHTS.offer);
    offHeap.charge(this.#holders.readAhead, bytes);
  }

  #mayBlock(): boolean {
    const { blockedCount } = this.#jobs;
    if (blockedCount >= this.#maxBlocked) this.charge();
    return blockedCount < this.#maxBlocked || this.#wait();
  }

  #wait(): false {
    this.#owner.awaitMemory();
    return false;
  }
}
