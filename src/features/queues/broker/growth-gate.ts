import type { Growth } from '../../../core/metadata/growths.ts';
import type { Partition } from '../../../core/replication/partition.ts';
import { KEYLESS } from '../rules/job-chunks.ts';
import { askBusyKeys, checkUntilDone, nextWaitMs } from './busy-keys.ts';
import type { BusyKeys } from './growth-answers.ts';
import type { Offer } from './job-records.ts';
import type { PartitionOwner, QueueDeps } from './queue-deps.ts';
import { QueueRetrier } from './queue-retrier.ts';

/** The jobs from `offset` on wait if they have one of these keys, or any while those are unknown. */
interface Barrier {
  readonly offset: number;
  readonly busyKeys: BusyKeys;
}

/**
 * Keeps the order of keys that moved when their topic got more partitions. A partition stops where
 * it ended then, until the queue has read all others up to their ends. Then only keys wait that have
 * a job left there, so one long retry does not stop all work.
 */
export class GrowthGate {
  readonly #partition: Partition;
  readonly #owner: PartitionOwner;
  readonly #deps: QueueDeps;
  readonly #retrier: QueueRetrier;
  /** The growths, from the oldest, that have no job left before them. */
  #passed = 0;
  /** Undefined until the first check. */
  #barriers: readonly Barrier[] | undefined;
  #isWatching = false;

  constructor(partition: Partition, owner: PartitionOwner, deps: QueueDeps) {
    this.#partition = partition;
    this.#owner = owner;
    this.#deps = deps;
    this.#retrier = new QueueRetrier('the other partitions cannot be checked', deps, owner.signal);
    // A growth begins a new leadership, and with it a new gate.
    if (this.#growths.length === 0) this.#barriers = [];
  }

  /** Whether it knows which jobs must wait. */
  get isOpen(): boolean {
    if (this.#barriers !== undefined || !this.#owner.queue.ordersKeys) return true;
    if (!this.#isWatching)
      this.#owner.run(checkUntilDone(() => this.#check(), this.#retrier, this.#owner, this.#deps));
    this.#isWatching = true;
    return false;
  }

  /** No record from here on may become a job yet. */
  get limit(): number {
    const last = this.#barriers?.at(-1);
    return last === undefined || last.busyKeys ? Number.POSITIVE_INFINITY : last.offset;
  }

  /** Empty if there is none. */
  get obstacle(): string {
    return this.#retrier.obstacle;
  }

  /** How long to postpone a job; 0 if it may begin. */
  waitMsOf({ job }: Offer): number {
    const { offset, keyHash = KEYLESS } = job;
    if (keyHash === KEYLESS || !this.#barriers?.length) return 0;
    const isHeld = this.#barriers.some(
      (each) => offset >= each.offset && (each.busyKeys?.has(keyHash) ?? true),
    );
    return isHeld ? nextWaitMs(job) : 0;
  }

  get #growths(): readonly Growth[] {
    return this.#deps.replicas.image.topics.get(this.#partition.topicId)?.growths ?? [];
  }

  #busyKeysBefore(ends: readonly number[]): Promise<BusyKeys> {
    return this.#deps.growthAnswers.share(this.#owner.queue, ends, async () => {
      const found = await askBusyKeys(this.#owner, this.#deps, this.#partition.topicId, ends);
      return found.isKnown ? new Set(found.keyHashes) : undefined;
    });
  }

  async #check(): Promise<boolean> {
    const { topicPartition } = this.#partition;
    const barriers: Barrier[] = [];
    const growths = this.#owner.queue.ordersKeys ? this.#growths.slice(this.#passed) : [];
    for (const { ends } of growths) {
      const busyKeys = ends.includes(-1) ? undefined : await this.#busyKeysBefore(ends);
      if (barriers.length === 0 && busyKeys?.size === 0) this.#passed++;
      else barriers.push({ offset: Math.max(0, ends[topicPartition.partition] ?? 0), busyKeys });
      if (busyKeys === undefined) break;
    }
    this.#barriers = barriers;
    this.#owner.wake();
    return barriers.length === 0;
  }
}
