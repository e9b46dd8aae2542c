import { delay } from '../../base/env/abortable.ts';
import type { Timers } from '../../base/env/ports.ts';
import { partitionName, type TopicPartition } from '../../base/model/ids.ts';
import type { Advice } from '../../base/model/problems.ts';
import { sizeText } from '../../base/model/quantities.ts';
import { StateAccount } from '../../base/model/state-account.ts';
import type { StateBudget } from '../../base/model/state-budget.ts';
import { STATE_STEPS } from '../../base/model/state-steps.ts';

const POLL_MS = 1_000;
/** A shard may also have shrunk, by compaction or a deletion. Only another attempt tells. */
const POLLS_PER_ATTEMPT = 30;

export interface ShardWeight {
  readonly heapBytes: number;
  readonly offHeapBytes: number;
}

export const onHeap = (heapBytes: number): ShardWeight => ({ heapBytes, offHeapBytes: 0 });

/**
 * The memory of one shard. It is charged while the shard reads its log. A shard that does not fit
 * drops what it has read, and waits out of service.
 */
export class ShardMemory extends StateAccount {
  readonly #budget: StateBudget;
  readonly #partition: TopicPartition;
  #weight = onHeap(0);
  /** From a failed attempt until the shard is loaded. It needs at least `least`. */
  #lack: { readonly least: ShardWeight; readonly estimatedBytes: number } | undefined;

  constructor(budget: StateBudget, kind: string, partition: TopicPartition) {
    super(budget, kind, partition.topic);
    this.#budget = budget;
    this.#partition = partition;
  }

  /** Set while the shard waits for memory. It ends with its advice. */
  get whyWaiting(): Advice<string> | undefined {
    if (this.#lack === undefined) return undefined;
    return {
      cause: `the coordinator of ${partitionName(this.#partition)} is out of service: its ${this.kind} need up to about ${sizeText(this.#lack.estimatedBytes)} of memory, which its node lacks`,
      nextStep: `give the node more memory, move the partition, or delete unused topics, queues or groups. As the last resort, give all these ${this.kind} up by deleting the records of this partition`,
    };
  }

  set(weight: ShardWeight): void {
    this.#weight = weight;
    this.charge(weight.heapBytes);
    this.#budget.offHeap.charge(this, weight.offHeapBytes);
  }

  add({ heapBytes, offHeapBytes }: ShardWeight): void {
    this.set({
      heapBytes: this.#weight.heapBytes + heapBytes,
      offHeapBytes: this.#weight.offHeapBytes + offHeapBytes,
    });
  }

  release(): void {
    this.set(onHeap(0));
  }

  /**
   * Whether the shard may keep what it has read. If not, its charge is released.
   *
   * @param readShare how much of the log that is
   */
  mayKeep(readShare: number): boolean {
    const weight = this.#weight;
    if (weight.heapBytes === 0 || this.#hasRoomFor(onHeap(0))) return true;
    this.release();
    // An attempt that has shared the room with others tells less than an earlier one.
    if (weight.heapBytes < (this.#lack?.least.heapBytes ?? 0)) return false;
    const estimatedBytes = (weight.heapBytes + weight.offHeapBytes) / Math.min(1, readShare);
    this.#lack = { least: weight, estimatedBytes };
    return false;
  }

  loaded(): void {
    this.#lack = undefined;
  }

  /** Resolves when another attempt may get further. Rejects if the signal aborts. */
  async awaitRoom(timers: Timers, signal: AbortSignal): Promise<void> {
    for (let polls = 0; polls < POLLS_PER_ATTEMPT; polls++) {
      await delay(POLL_MS, timers, signal);
      if (this.#hasRoomFor(this.#lack!.least)) return;
    }
  }

  #hasRoomFor({ heapBytes, offHeapBytes }: ShardWeight): boolean {
    const { heap, offHeap } = this.#budget;
    const step = STATE_STEPS.leaveShardsUnloaded;
    // Other holders do not count here: jobs cannot finish without the shard that stores them.
    const mostOffHeap = Math.max(step.minBytes, heap.limitBytes + offHeap.limitBytes);
    const fitsOffHeap = offHeap.heldBytes(this.kind) + offHeapBytes <= mostOffHeap;
    return fitsOffHeap && !heap.hasReached(step, this.kind, heapBytes);
  }
}
