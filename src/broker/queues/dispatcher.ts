import type { Timer } from '../../env/ports.ts';
import type { QueueStart } from '../../metadata/metadata-records.ts';
import { type QueueImage, redriveTopicOf, startIn } from '../../metadata/queues.ts';
import type { ApiError } from '../../model/errors.ts';
import type { Partition } from '../../replication/partition.ts';
import type { QueuePartition as Description } from '../../rpc/generated/varve/v1/admin.ts';
import { type LeadEvents, PartitionLead } from './partition-lead.ts';
import type { QueuePartition } from './queue-partition.ts';
import type { QueueParts } from './queue-parts.ts';
import { CHECKS_PER_LOCK, type Worker } from './worker.ts';

const JOBS_PER_TURN = 2_000;
/** This many partitions of a queue hold a read of new records at a time. */
const MAX_BUFFERING = 16;
/** Due times follow the wall clock, which may jump. */
const LONGEST_SLEEP_MS = 1_000;

/** One queue on one broker. It hands the jobs of its partitions to its workers, both in turn. */
export class Dispatcher implements LeadEvents {
  queue: QueueImage;
  readonly #parts: QueueParts;
  readonly #leads = new Map<Partition, PartitionLead>();
  #partitions: QueuePartition[] = [];
  /** The one that has waited longest for a job comes first. */
  readonly #workers = new Set<Worker>();
  /** The indexes of the partitions that give a job and read next. */
  #nextGiver = 0;
  #nextReader = 0;
  #isAwake = false;
  #isEnded = false;
  #dueTimer: { readonly dueMs: number; readonly timer: Timer } | undefined;
  #checkTimer: Timer | undefined;

  constructor(queue: QueueImage, parts: QueueParts) {
    this.queue = queue;
    this.#parts = { ...parts, logger: parts.logger.child({ queue: queue.name }) };
  }

  /** @param led the partitions of the queue that this broker leads */
  follow(queue: QueueImage, led: ReadonlySet<Partition>): void {
    const hasNewLock = queue.lockMs !== this.queue.lockMs;
    this.queue = queue;
    if (hasNewLock && this.#checkTimer !== undefined) {
      this.#checkTimer.cancel();
      this.#checkLater();
    }
    const startOf = ({ topicId, topicPartition }: Partition): QueueStart | undefined =>
      startIn(queue, topicId, topicPartition.partition);
    for (const [partition, lead] of this.#leads) {
      if (!led.has(partition) || lead.start?.epoch !== startOf(partition)?.epoch) lead.end();
      if (lead.isEnded) this.#leads.delete(partition);
    }
    for (const partition of led) {
      if (!this.#leads.has(partition))
        this.#leads.set(
          partition,
          new PartitionLead(partition, startOf(partition), this, this.#parts),
        );
    }
  }

  end(error: ApiError): void {
    for (const worker of this.#workers) worker.fail(error);
    this.follow(this.queue, new Set());
    this.#dueTimer?.timer.cancel();
    this.#checkTimer?.cancel();
    this.#parts.meters.remove();
    this.#isEnded = true;
  }

  get workers(): ReadonlySet<Worker> {
    return this.#workers;
  }

  add(worker: Worker): void {
    this.#workers.add(worker);
    if (this.#checkTimer === undefined) this.#checkLater();
  }

  /** Retention must keep the records from here on. */
  startOffsetOf(partition: Partition): number {
    return this.#leads.get(partition)?.startOffset ?? 0;
  }

  /** See `ErasureGate.recall`. A partition that is still loading has no job at hand. */
  recall(partition: Partition, keyHashes: readonly number[]): number[] {
    return (
      this.#partitions.find(({ source }) => source === partition)?.gate.recall(keyHashes) ?? []
    );
  }

  /** Has all dead letters and redriven jobs at hand checked for erasures again. */
  recheckCopies(): void {
    for (const { source, gate } of this.#partitions)
      if (source.log.config.hasDeadLetters) gate.recallAll();
  }

  /** It may read a batch of each partition, so it takes one after the other. */
  async describe(): Promise<Description[]> {
    const described: Description[] = [];
    for (const lead of [...this.#leads.values()]) {
      const description = await lead.describe();
      if (description !== undefined && !lead.isEnded) described.push(this.#withUnread(description));
    }
    return described;
  }

  /** Brings the gauges up to date. */
  async measure(): Promise<void> {
    const described = await this.describe();
    if (!this.#isEnded) this.#parts.meters.show(described, this.#parts.clock.wallMs());
  }

  opened(partition: QueuePartition): void {
    this.#partitions.push(partition);
    this.wake();
  }

  closed(partition: QueuePartition): void {
    this.#partitions = this.#partitions.filter((each) => each !== partition);
    for (const worker of this.#workers) worker.forget(partition);
    this.wake();
  }

  wake(): void {
    if (this.#isAwake || this.#workers.size === 0) return;
    this.#isAwake = true;
    this.#parts.timers.nextTurn(() => {
      this.#isAwake = false;
      this.#dispatch();
    });
  }

  /** Kafka's clients fetch only the topics that they subscribe to. */
  #withUnread(description: Description): Description {
    const { topic, waiting, obstacle } = description;
    if (topic !== redriveTopicOf(this.queue.name) || waiting === 0 || obstacle !== '')
      return description;
    const redrive = this.#partitions.find(({ source }) => source.topicPartition.topic === topic);
    const workers = [...this.#workers];
    if (!redrive || workers.length === 0 || workers.some((each) => each.reads(redrive)))
      return description;
    return {
      ...description,
      obstacle: `no worker takes the redriven jobs; Kafka's share consumers must subscribe to ${topic}, too`,
    };
  }

  #dispatch(): void {
    if (this.#handOut() === JOBS_PER_TURN) this.wake();
    for (const worker of this.#workers) {
      worker.flush();
      if (worker.isClosed) this.#workers.delete(worker);
    }
    if (this.#workers.size > 0) this.#readAhead();
  }

  /** Gives the workers one job each, round after round. Returns the number of jobs. */
  #handOut(): number {
    let count = 0;
    const drained = new Set<QueuePartition>();
    const served = new Set<Worker>();
    let round = [...this.#workers].filter(({ hasRoom }) => hasRoom);
    while (round.length > 0 && count < JOBS_PER_TURN) {
      const next: Worker[] = [];
      for (const worker of round) {
        if (count === JOBS_PER_TURN || drained.size === this.#partitions.length) break;
        if (!this.#giveOne(worker, drained)) continue;
        count++;
        served.add(worker);
        if (worker.hasRoom) next.push(worker);
      }
      round = next;
    }
    for (const worker of served) if (this.#workers.delete(worker)) this.#workers.add(worker);
    return count;
  }

  /** @param drained the partitions that have no job for anyone in this turn */
  #giveOne(worker: Worker, drained: Set<QueuePartition>): boolean {
    const partitions = this.#partitions;
    for (let tried = 0; tried < partitions.length; tried++) {
      this.#nextGiver = (this.#nextGiver + 1) % partitions.length;
      const partition = partitions[this.#nextGiver]!;
      if (drained.has(partition) || !worker.reads(partition)) continue;
      const offer = partition.take(worker.maySuspect);
      if (offer === undefined && worker.maySuspect) drained.add(partition);
      if (offer === undefined) continue;
      worker.deliver(partition, offer);
      return true;
    }
    return false;
  }

  #readAhead(): void {
    // Records that no waiting worker reads must not take the place of those that one waits for.
    const workers = [...this.#workers];
    const waiting = workers.filter(({ hasRoom }) => hasRoom);
    const readers = waiting.length > 0 ? waiting : workers;
    const partitions = this.#partitions.filter((partition) =>
      readers.some((each) => each.reads(partition)),
    );
    const nowMs = this.#parts.clock.wallMs();
    let buffering = partitions.filter(({ isBuffering }) => isBuffering).length;
    let dueMs = Number.POSITIVE_INFINITY;
    const first = this.#nextReader;
    for (let step = 0; step < partitions.length; step++) {
      const at = (first + step) % partitions.length;
      const partition = partitions[at]!;
      const wasBuffering = partition.isBuffering;
      if (wasBuffering || buffering < MAX_BUFFERING) partition.readAhead(nowMs);
      if (!wasBuffering && partition.isBuffering) {
        buffering++;
        this.#nextReader = at + 1;
      }
      // What keeps a due job from being read wakes the queue when it ends.
      if (partition.nextDueMs > nowMs) dueMs = Math.min(dueMs, partition.nextDueMs);
    }
    this.#wakeAt(dueMs, nowMs);
  }

  #wakeAt(dueMs: number, nowMs: number): void {
    if (dueMs >= (this.#dueTimer?.dueMs ?? Number.POSITIVE_INFINITY)) return;
    this.#dueTimer?.timer.cancel();
    const timer = this.#parts.timers.after(Math.min(dueMs - nowMs, LONGEST_SLEEP_MS), () => {
      this.#dueTimer = undefined;
      this.wake();
    });
    this.#dueTimer = { dueMs, timer };
  }

  #checkLater(): void {
    const { lockMs } = this.queue;
    this.#checkTimer = this.#parts.timers.after(lockMs / CHECKS_PER_LOCK, () => {
      for (const worker of this.#workers) worker.check(lockMs);
      if (this.#workers.size > 0) this.#checkLater();
      else this.#checkTimer = undefined;
    });
  }
}
