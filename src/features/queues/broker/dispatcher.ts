import { Alarm } from '../../../base/env/alarm.ts';
import type { Timer } from '../../../base/env/ports.ts';
import type { ApiError } from '../../../base/model/errors.ts';
import { partitionName, type TopicPartition } from '../../../base/model/ids.ts';
import type {
  QueuePartition as Description,
  KeyBacklog,
  QueueStart,
} from '../../../base/rpc/generated/varve/v1/admin.ts';
import { topicByName } from '../../../core/metadata/image.ts';
import {
  controlsOf,
  jobTopicsOf,
  QUEUE_STATE_TOPIC,
  type QueueImage,
  redriveTopicOf,
} from '../../../core/metadata/queues.ts';
import type { Partition } from '../../../core/replication/partition.ts';
import { largestBacklogs } from './key-backlogs.ts';
import { RENEWAL_MS } from './leader-gate.ts';
import type { LedTopic } from './led-topics.ts';
import { Limiter, type Wanted } from './limiter.ts';
import type { LeadEvents, PartitionLead } from './partition-lead.ts';
import { PartitionLeads } from './partition-leads.ts';
import { PartitionRing } from './partition-ring.ts';
import type { QueueDeps } from './queue-deps.ts';
import type { QueuePartition } from './queue-partition.ts';
import { type Backlog, CHECKS_PER_LOCK, type Worker, type WorkerHost } from './worker.ts';

const MEMORY_POLL_MS = 250;
const JOBS_PER_TURN = 2_000;
/** Due times follow the wall clock, which may jump. */
const LONGEST_SLEEP_MS = 1_000;
/** How often all idle queues together wake the process between two checks of their workers. */
const WAKE_UPS_PER_CHECK = 16;

const isEmpty = ({ waiting, running, retrying, dying, obstacle }: Description): boolean =>
  waiting + running + retrying + dying === 0 && obstacle === '';

const needsScan = ({ jobs }: QueuePartition): boolean => jobs.scanOffset !== undefined;

/**
 * One queue on one broker. It hands the jobs of its partitions to its workers, both round-robin.
 */
export class Dispatcher implements LeadEvents, WorkerHost {
  queue: QueueImage;
  /** Whether the gauges show an empty queue, and nothing has happened since. */
  isMeasured = false;
  readonly #deps: QueueDeps;
  readonly #leads: PartitionLeads;
  /** The partitions that are open, by name. */
  readonly #partitions = new Map<string, QueuePartition>();
  /** The highest priority first. Undefined if they must be made anew. */
  #rings: PartitionRing[] | undefined;
  /** The one that has waited longest for a job comes first. */
  readonly #workers = new Set<Worker>();
  /** Set if the queue has a rate or a concurrency. */
  #limiter: Limiter | undefined;
  /** The topic of the coordinators, as the limiter knows it. */
  #stateTopic: object | undefined;
  #hasOtherLeaders = false;
  #isScanning = false;
  #isAwake = false;
  #isDraining = false;
  #isEnded = false;
  readonly #due: Alarm;
  readonly #renewal: Alarm;
  #checkTimer: Timer | undefined;
  #memoryTimer: Timer | undefined;

  constructor(queue: QueueImage, deps: QueueDeps) {
    this.queue = queue;
    this.#deps = { ...deps, logger: deps.logger.child({ queue: queue.name }) };
    this.#leads = new PartitionLeads(this, this.#deps);
    this.#due = new Alarm(deps, () => this.wake(), { firesOnSkip: true });
    this.#renewal = new Alarm(deps, () => this.#renewConfirmations());
  }

  get wantsJobs(): boolean {
    return this.#workers.size > 0 && !controlsOf(this.queue).isPaused && !this.#isDraining;
  }

  get isSettled(): boolean {
    return this.#leads.isSettled;
  }

  follow(queue: QueueImage, topics: readonly LedTopic[]): void {
    const before = this.queue;
    this.queue = queue;
    if (queue.lockMs !== before.lockMs && this.#checkTimer !== undefined) {
      this.#checkTimer.cancel();
      this.#checkLater();
    }
    this.#leads.follow(topics);
    this.isMeasured = false;
    this.#hasOtherLeaders = topics.some(({ led, partitionCount }) => led.length < partitionCount);
    this.#followLimits(queue !== before);
    if (queue === before) return;
    for (const { reader } of this.#partitions.values()) reader.keys.follow();
    this.#rings = undefined;
    this.wake();
  }

  /** Hands out no more jobs, and returns the saves of what has happened to the others. */
  drain(): Promise<void>[] {
    this.#isDraining = true;
    return [...this.#partitions.values()].flatMap((each) => (each.isSaved ? [] : each.save()));
  }

  end(error: ApiError): void {
    this.#isEnded = true;
    for (const worker of this.#workers) worker.fail(error);
    this.follow(this.queue, []);
    this.#due.cancel();
    this.#renewal.cancel();
    this.#checkTimer?.cancel();
    this.#memoryTimer?.cancel();
    this.#leads.release();
    this.#deps.meters.remove();
  }

  get workers(): ReadonlySet<Worker> {
    return this.#workers;
  }

  add(worker: Worker): void {
    this.#workers.add(worker);
    if (this.#checkTimer === undefined) this.#checkLater();
  }

  find(place: TopicPartition): QueuePartition | undefined {
    return this.#partitions.get(partitionName(place));
  }

  awaits(place: TopicPartition): boolean {
    return this.has(place) && !this.leadAt(place)?.isLoaded;
  }

  leadAt({ topic, partition }: TopicPartition): PartitionLead | undefined {
    const replica = this.#deps.replicas.partition(topic, partition);
    return replica && this.#leads.get(replica);
  }

  has({ topic, partition }: TopicPartition): boolean {
    const known = topicByName(this.#deps.replicas.image, topic);
    return jobTopicsOf(this.queue).includes(topic) && known?.partitions[partition] !== undefined;
  }

  /** Retention must keep the records from here on. */
  startOffsetOf(partition: Partition): number {
    return this.#leads.get(partition)?.startOffset ?? 0;
  }

  /** See `ErasureGate.recall`. Jobs of any key may run in a partition that is still loading. */
  recall({ topicPartition }: Partition, keyHashes: readonly number[]): readonly number[] {
    const lead = this.leadAt(topicPartition);
    if (lead?.isResting) return lead.overlapsPrevious ? keyHashes : [];
    return this.find(topicPartition)?.gate.recall(keyHashes) ?? keyHashes;
  }

  /** Has all dead letters and redriven jobs at hand checked for erasures again. */
  recheckCopies(): void {
    for (const { source, gate } of this.#partitions.values())
      if (source.log.config.hasDeadLetters) gate.recallAll();
  }

  async describe(): Promise<Description[]> {
    const described = await this.#leads.describe();
    return described.map((each) => ({
      ...each,
      obstacle: each.obstacle || this.#obstacleOf(each),
    }));
  }

  /** Asks the partitions one at a time, as each may need to read batches. */
  async listOvertaken(): Promise<QueueStart[]> {
    const overtaken: QueueStart[] = [];
    for (const partition of [...this.#partitions.values()]) {
      const job = await partition.findOvertaken();
      if (job !== undefined) overtaken.push(job);
    }
    return overtaken;
  }

  backlogs(): Promise<KeyBacklog[]> {
    return largestBacklogs([...this.#partitions.values()]);
  }

  /** Brings the gauges up to date, and frees memory that the queue does not need. */
  async measure(): Promise<void> {
    this.#shrink();
    // Only a save tells that the coordinator has room again.
    if (this.#deps.memory.waitsForCoordinator) this.#partitions.values().next().value?.saveSoon();
    this.isMeasured = true;
    const described = await this.describe();
    if (described.length < this.#leads.size || !described.every(isEmpty)) this.isMeasured = false;
    const { meters, clock } = this.#deps;
    if (!this.#isEnded) meters.show(described, clock.wallMs(), controlsOf(this.queue).isPaused);
  }

  /** Frees the memory of all jobs. Their partitions load again once the coordinator serves. */
  unload(): void {
    for (const { source } of [...this.#partitions.values()]) this.#leads.get(source)?.unload();
  }

  opened(partition: QueuePartition): void {
    partition.reader.keys.follow();
    this.#partitions.set(partitionName(partition.source.topicPartition), partition);
    this.#rings = undefined;
    this.#isScanning ||= needsScan(partition);
    this.#limiter?.tellAgain();
    this.wake();
  }

  closed(partition: QueuePartition): void {
    this.#partitions.delete(partitionName(partition.source.topicPartition));
    this.#rings = undefined;
    if (!this.#isEnded) this.#limiter?.handOver(partition.running);
    for (const worker of this.#workers) worker.forget(partition);
    this.wake();
  }

  recount(): void {
    if (!this.#isEnded) this.#limiter?.tellAgain();
  }

  hasUnread(lead: PartitionLead): void {
    this.#leads.noteUnread(lead);
  }

  awaitMemory(): void {
    if (this.#isEnded || !(this.wantsJobs || this.#isScanning)) return;
    this.#memoryTimer ??= this.#deps.timers.after(MEMORY_POLL_MS, () => {
      this.#memoryTimer = undefined;
      if (!this.#deps.memory.mayOpen(0)) this.#leads.rest();
      this.wake();
    });
  }

  released(): void {
    this.#limiter?.released();
  }

  skipped(): void {
    this.#limiter?.skipped();
  }

  wake(): void {
    this.isMeasured = false;
    const hasWork = this.#workers.size > 0 || this.#limiter !== undefined || this.#isScanning;
    if (this.#isAwake || !hasWork) return;
    this.#isAwake = true;
    this.#deps.timers.nextTurn(() => {
      this.#isAwake = false;
      this.#dispatch();
    });
  }

  #shrink(): void {
    const { memory, nowMs } = this.#deps;
    for (const { reader } of this.#partitions.values()) {
      if (memory.readsFreely) break;
      reader.putBack();
      this.wake();
    }
    if (memory.keepsIdleOpen) return;
    // New rings start at their first partition, which would favour the first partitions of a backlog.
    const isBusy =
      this.wantsJobs && this.#partitions.values().some((of) => of.backlog(nowMs()) > 0);
    if (!isBusy || !memory.mayOpen(0)) this.#leads.rest();
  }

  #followLimits(isChanged: boolean): void {
    const { rateJobs, concurrency } = controlsOf(this.queue);
    if (this.#isEnded || rateJobs + concurrency === 0) {
      this.#limiter?.end();
      this.#limiter = undefined;
      return;
    }
    const stateTopic = topicByName(this.#deps.replicas.image, QUEUE_STATE_TOPIC);
    this.#limiter ??= new Limiter(
      {
        queue: () => this.queue,
        partitions: () => [...this.#partitions.values()],
        loadedCount: () => this.#leads.loadedCount,
        wanted: () => this.#wanted(),
        wake: () => this.wake(),
      },
      this.#deps,
    );
    if (this.#leads.size > 0 && (isChanged || stateTopic !== this.#stateTopic))
      this.#limiter.tellAgain();
    this.#stateTopic = stateTopic;
  }

  #obstacleOf({ topic, partition, waiting }: Description): string {
    if (this.#limiter?.obstacle) return this.#limiter.obstacle;
    const isRedrive = topic === redriveTopicOf(this.queue.name);
    const redrive = isRedrive && this.#partitions.get(partitionName({ topic, partition }));
    if (!redrive || waiting === 0) return '';
    // Kafka's clients fetch only the topics that they subscribe to.
    const workers = [...this.#workers];
    if (workers.length === 0 || workers.some((each) => each.reads(redrive))) return '';
    return `no worker takes the redriven jobs; Kafka's share consumers must subscribe to ${topic}, too`;
  }

  get #openRings(): readonly PartitionRing[] {
    const { isPaused, priorities } = controlsOf(this.queue);
    if (isPaused || this.#isDraining) return [];
    if (this.#rings !== undefined) return this.#rings;
    const byPriority = Map.groupBy(
      this.#partitions.values(),
      ({ source }) =>
        priorities.find(({ topic }) => topic === source.topicPartition.topic)?.priority ?? 0,
    );
    this.#rings = Array.from(byPriority, (ring) => new PartitionRing(...ring));
    return this.#rings.sort((a, b) => b.priority - a.priority);
  }

  #dispatch(): void {
    if (this.#isEnded) return;
    const nowMs = this.#deps.nowMs();
    if (this.wantsJobs && !this.#leads.openUnread()) this.awaitMemory();
    this.#releaseKeys();
    const count = this.#handOut(
      Math.min(JOBS_PER_TURN, this.#limiter?.freeCapacity ?? Infinity),
      nowMs,
    );
    if (count === JOBS_PER_TURN) this.wake();
    this.#limiter?.began(count);
    if (count > 0) this.#releaseKeys();
    if (
      this.#limiter !== undefined &&
      this.#workers.values().some(({ freeCapacity }) => freeCapacity > 0)
    )
      for (const ring of this.#openRings)
        for (const { reader } of ring.partitions) reader.passOver();
    const backlog = this.#backlog(nowMs);
    for (const worker of this.#workers) {
      worker.flush(backlog);
      if (worker.isClosed) this.#workers.delete(worker);
    }
    if (this.#workers.size > 0) this.#readAhead(nowMs);
    if (this.wantsJobs) this.#renewSoon();
    if (this.#isScanning) this.#scan();
    this.#limiter?.update();
  }

  get #limitsKeys(): boolean {
    return controlsOf(this.queue).perKey !== undefined;
  }

  #releaseKeys(): void {
    if (this.#limitsKeys)
      for (const { reader } of this.#partitions.values()) reader.keys.releaseReady();
  }

  /** Gives the workers one batch each, round after round. Returns the number of jobs. */
  #handOut(limit: number, nowMs: number): number {
    let count = 0;
    const rings = this.#openRings;
    const isLimited = this.#limiter !== undefined || this.#limitsKeys;
    const drained = new Set<QueuePartition>();
    const served = new Set<Worker>();
    const give = (worker: Worker, most: number): number => {
      for (const ring of rings) {
        const given = ring.give(worker, Math.min(most, worker.freeCapacity), drained);
        if (given > 0) return given;
        // A lower priority must not slip in while a higher one is being read.
        if (ring === rings.at(-1) || ring.hasBacklogFor(worker, nowMs)) break;
      }
      return 0;
    };
    let round = [...this.#workers].filter(({ freeCapacity }) => freeCapacity > 0);
    while (round.length > 0 && count < limit) {
      const next: Worker[] = [];
      for (const worker of round) {
        if (count === limit || drained.size === this.#partitions.size) break;
        // A job that waits behind the others of its batch would waste its share of a limit.
        const batchSize = isLimited ? 1 : worker.batchSize;
        const [before, end] = [count, Math.min(limit, count + batchSize)];
        for (let given = 1; given > 0 && count < end && worker.freeCapacity > 0; count += given)
          given = give(worker, end - count);
        if (count === before) continue;
        served.add(worker);
        if (worker.freeCapacity > 0) next.push(worker);
      }
      round = next;
    }
    for (const worker of served) if (this.#workers.delete(worker)) this.#workers.add(worker);
    return count;
  }

  #backlog(nowMs: number): Backlog {
    // A worker of only one broker has no choice, so it need not hear of a backlog.
    const rings = this.#hasOtherLeaders ? this.#openRings : [];
    const isAtLimit = this.#limiter?.freeCapacity === 0;
    const levelOf = (has: (partition: QueuePartition) => boolean): number =>
      1 + (rings.find(({ partitions }) => partitions.some(has))?.priority ?? -1);
    return {
      jobs: levelOf((partition) => partition.backlog(nowMs) > 0),
      suspects: levelOf((partition) => partition.reader.suspectCount > 0),
      isAtLimit,
      // Under a limit, a worker's capacity does not mean that it gets the jobs.
      isTaken: !isAtLimit && this.#workers.values().some(({ freeCapacity }) => freeCapacity > 0),
    };
  }

  #wanted(): Wanted {
    const nowMs = this.#deps.nowMs();
    const takers = [...this.#workers].filter(({ freeCapacity }) => freeCapacity > 0);
    let [jobs, priority] = [0, 0];
    for (const ring of takers.length === 0 ? [] : this.#openRings) {
      const before = jobs;
      for (const partition of ring.partitions) {
        const readers = takers.filter((each) => each.reads(partition));
        if (readers.length > 0) jobs += partition.backlog(nowMs, true);
        if (readers.some(({ maySuspect }) => maySuspect)) jobs += partition.reader.suspectCount;
      }
      if (before === 0 && jobs > 0) priority = ring.priority;
    }
    const freeCapacity = takers.reduce((sum, worker) => sum + worker.freeCapacity, 0);
    return { count: Math.min(jobs, freeCapacity), jobs, priority };
  }

  #readAhead(nowMs: number): void {
    // Records that no waiting worker reads must not take the place of those that one waits for.
    const workers = [...this.#workers];
    const waiting = workers.filter(({ freeCapacity }) => freeCapacity > 0);
    if (waiting.length === 0 && !this.#deps.memory.mayKeepRecords) {
      for (const { reader } of this.#partitions.values()) reader.putBack();
      return;
    }
    const readers = waiting.length > 0 ? waiting : workers;
    const monotonicMs = this.#deps.clock.monotonicMs();
    let dueMs = Number.POSITIVE_INFINITY;
    for (const ring of this.#openRings)
      dueMs = Math.min(dueMs, ring.readAhead(readers, nowMs, monotonicMs));
    if (dueMs < Number.POSITIVE_INFINITY)
      this.#due.ringBy(monotonicMs + Math.min(dueMs - nowMs, LONGEST_SLEEP_MS));
  }

  /** Goes on after the last worker, as the next one may stay for one job only. */
  #renewConfirmations(): void {
    const nowMs = this.#deps.nowMs();
    let isNeeded = false;
    for (const { partitions } of this.#openRings)
      for (const partition of partitions) if (partition.renewConfirmation(nowMs)) isNeeded = true;
    if (isNeeded) this.#renewSoon();
  }

  #renewSoon(): void {
    this.#renewal.ringBy(this.#deps.clock.monotonicMs() + RENEWAL_MS);
  }

  /** Claims, lists and drops need the blocked records, also while no job is handed out. */
  #scan(): void {
    const partition = this.#partitions.values().find(({ reader }) => reader.mayScan);
    this.#isScanning = this.#partitions.values().some(needsScan);
    if (this.#isScanning && partition === undefined) this.awaitMemory();
    partition?.reader.scan();
  }

  #checkLater(): void {
    const { lockMs } = this.queue;
    const { clock, timers } = this.#deps;
    const intervalMs = lockMs / CHECKS_PER_LOCK;
    // While no job runs, a check may come a little early. So idle queues share their wake-ups.
    const isIdle = this.#partitions.values().every(({ running }) => running === 0);
    const earlyMs = isIdle ? clock.monotonicMs() % (intervalMs / WAKE_UPS_PER_CHECK) : 0;
    this.#checkTimer = timers.after(intervalMs - earlyMs, () => {
      for (const worker of this.#workers) worker.check(lockMs);
      if (this.#workers.size > 0) this.#checkLater();
      else this.#checkTimer = undefined;
    });
  }
}
