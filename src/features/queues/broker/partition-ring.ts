import type { QueuePartition } from './queue-partition.ts';
import type { Worker } from './worker.ts';

/** The most partitions of a ring that buffer new records at a time. */
const MAX_BUFFERING = 16;
/** The same while the node is short of memory. One alone might wait for a slow bucket. */
const FEW_BUFFERING = 2;
/** One of them makes way for another this often at most, as it must read its records again. */
const BETWEEN_SWAPS_MS = 20;

/** The partitions of a queue on one broker that have the same priority. They take turns. */
export class PartitionRing {
  readonly priority: number;
  readonly partitions: readonly QueuePartition[];
  /** The indexes of the partitions that give a job and read next. */
  #nextGiver = 0;
  #nextReader = 0;
  #lastGiver: QueuePartition | undefined;
  #swappedMs = Number.NEGATIVE_INFINITY;

  constructor(priority: number, partitions: readonly QueuePartition[]) {
    this.priority = priority;
    this.partitions = partitions;
  }

  /**
   * Gives one job, or a run of up to `most`. Returns their number.
   *
   * @param drained the partitions that have no job for anyone in this turn
   */
  give(worker: Worker, most: number, drained: Set<QueuePartition>): number {
    const { partitions } = this;
    for (let tried = 0; tried < partitions.length; tried++) {
      this.#nextGiver = (this.#nextGiver + 1) % partitions.length;
      const partition = partitions[this.#nextGiver]!;
      if (drained.has(partition) || !worker.reads(partition)) continue;
      const count = (most > 1 && worker.takeRun?.(partition, most)) || giveOne(partition, worker);
      if (count === 0 && worker.maySuspect) drained.add(partition);
      if (count === 0) continue;
      this.#lastGiver = partition;
      return count;
    }
    return 0;
  }

  /** Whether the worker can soon get a job from here. */
  hasBacklogFor(worker: Worker, nowMs: number): boolean {
    return this.partitions.some((each) => worker.reads(each) && each.backlog(nowMs) > 0);
  }

  /** Begins reads for these workers. Returns when the next job is due. */
  readAhead(readers: readonly Worker[], nowMs: number, monotonicMs: number): number {
    const partitions = this.partitions.filter((partition) =>
      readers.some((each) => each.reads(partition)),
    );
    let buffering = partitions.filter(({ isBuffering }) => isBuffering).length;
    const most = partitions[0]?.memory.readsFreely ? MAX_BUFFERING : FEW_BUFFERING;
    let dueMs = Number.POSITIVE_INFINITY;
    const first = this.#nextReader;
    for (let step = 0; step < partitions.length; step++) {
      const at = (first + step) % partitions.length;
      const partition = partitions[at]!;
      const wasBuffering = partition.isBuffering;
      const isFull = !wasBuffering && buffering >= most;
      if (isFull && this.#makeWay(partition, nowMs, monotonicMs)) buffering--;
      if (wasBuffering || buffering < most) partition.readAhead(nowMs);
      if (!wasBuffering && partition.isBuffering) {
        buffering++;
        this.#nextReader = at + 1;
      }
      // What keeps a due job from being read wakes the queue when it ends.
      if (partition.nextDueMs > nowMs) dueMs = Math.min(dueMs, partition.nextDueMs);
    }
    return dueMs;
  }

  /** A read of slow jobs lasts for minutes, so the partition that has just given one lets it go. */
  #makeWay(waiting: QueuePartition, nowMs: number, monotonicMs: number): boolean {
    const giver = this.#lastGiver;
    if (giver?.isBuffering !== true || monotonicMs - this.#swappedMs < BETWEEN_SWAPS_MS)
      return false;
    if (!waiting.reader.wantsRead(nowMs)) return false;
    giver.reader.putBack();
    this.#lastGiver = undefined;
    this.#swappedMs = monotonicMs;
    return true;
  }
}

function giveOne(partition: QueuePartition, worker: Worker): number {
  const offer = partition.take(worker.maySuspect);
  if (offer === undefined) return 0;
  worker.deliver(partition, offer);
  return 1;
}
