import { Alarm } from '../../../base/env/alarm.ts';
import type { Semaphore, SerialQueue } from '../../../base/env/concurrency.ts';
import type { Random, SkipCondition } from '../../../base/env/ports.ts';
import type { TimeSlices } from '../../../base/env/time-slices.ts';
import { ApiError, Errors } from '../../../base/model/errors.ts';
import { REUSED_ID, sequenceOf } from '../../../base/model/fingerprints.ts';
import { type Offset, partitionName, producerId, type TopicId } from '../../../base/model/ids.ts';
import { type Advice, adviceText } from '../../../base/model/problems.ts';
import { refuse } from '../../../base/model/refusal.ts';
import type { StateBudget } from '../../../base/model/state-budget.ts';
import { MAX_SERIAL, repeats } from '../../../base/rpc/api/schedule-service.ts';
import type {
  ListScheduledRequest,
  ListScheduledResponse,
  StoreScheduledResponse,
} from '../../../base/rpc/generated/varve/internal/v1/scheduler.ts';
import type {
  ScheduleRequest,
  ScheduleResponse,
} from '../../../base/rpc/generated/varve/v1/schedule.ts';
import type { Background } from '../../../base/telemetry/background.ts';
import type { Logger } from '../../../base/telemetry/logger.ts';
import type { ProducerIds } from '../../../core/broker/produce/producer-ids.ts';
import { FAILURES_UNTIL_WARNING, Retrier } from '../../../core/broker/retrier.ts';
import { onHeap, ShardMemory } from '../../../core/coordinator/shard-memory.ts';
import type { Partition } from '../../../core/replication/partition.ts';
import {
  admit,
  type Circumstances,
  storedProducerId,
  type TargetTopic,
} from '../rules/admission.ts';
import { planRound, type Round, type RoundFacts, reopenOutbox } from '../rules/round.ts';
import type { Now } from '../rules/steady-clock.ts';
import {
  bodyIn,
  bytesOf,
  decodeOutbox,
  dueOf,
  idIn,
  isRepeating,
  type Outbox,
  placeOf,
  type StoredRecord,
  type Target,
  textOf,
} from '../rules/stored-records.ts';
import { PURGED_MS, type StoredOutbox, Window } from '../rules/window.ts';
import type { ScheduleMeters } from './schedule-meters.ts';
import type { ShardLister } from './shard-lister.ts';
import { ScheduleLog, type ShardLogDeps } from './shard-log.ts';
import type { Targets } from './targets.ts';

/**
 * A shard has one round in each such period at most. So records, and the shards of a broker, share
 * their writes.
 */
const ROUND_MS = 40;
/** Rounds lie at most this far apart, as the wall clock may jump. */
const IDLE_MS = 1_000;
/** What is due for a target that cannot take it is looked at this often. */
const BLOCKED_MS = 200;
/** A target that takes longer for a batch is held. */
const HELD_MS = 1_000;
const COMMIT_TIMEOUT_MS = 4_000;
/** What a delivery takes beside its records. */
const DELIVERY_BYTES = 4096;
/**
 * The index lies outside the heap. It counts as heap all the same, as it cannot be evicted, and
 * would take all that the node has for its caches.
 */
const indexBytes = (entries: number, repeating: number): number => 21 * entries + 400 * repeating;

const STORED: ScheduleResponse = { error: undefined, refusals: [] };

export interface ShardDeps extends ShardLogDeps {
  readonly random: Random;
  readonly logger: Logger;
  readonly background: Background;
  readonly producerIds: ProducerIds;
  readonly meters: ScheduleMeters;
  readonly stateBudget: StateBudget;
  readonly targets: Targets;
  readonly lister: ShardLister;
  /** The shards of a broker share these. So one scan and one refill run at a time. */
  readonly scans: SerialQueue;
  readonly refills: SerialQueue;
  readonly slices: TimeSlices;
  /** Limits the bytes of the outboxes that are on their way, for all shards of a broker. */
  readonly deliveries: Semaphore;
  /** The most weight that may wait. */
  readonly maxWeight: number;
  budgetBytes(): number;
  /** What the entries of a topic take of the budget for state, in all shards of the broker. */
  bytesUnder(prefix: string): number;
  now(): Now;
}

/**
 * One partition of `__scheduled` while this broker leads it. It stores entries, and delivers them
 * in rounds.
 */
export class ScheduleShard {
  readonly #partition: Partition;
  readonly #deps: ShardDeps;
  readonly #log: ScheduleLog;
  readonly #memory: ShardMemory;
  readonly #ending = new AbortController();
  readonly #beganMs: number;
  readonly #unlisten: (() => void) | undefined;
  /** Null until the scan has ended. */
  #window: Window | null = null;
  /** The window that the scan fills, or has filled. */
  #scanned: Window | null = null;
  #isRefilling = false;
  #isReadingBodies = false;
  #producer: { readonly ids: RoundFacts['producerIds']; serial: number } | null = null;
  /** The targets for which work is under way, and since when. */
  readonly #busy = new Map<Target, number>();
  /** The targets that have taken their outbox, until the log says so. */
  readonly #arrived = new Set<Target>();
  #alarm: Alarm | undefined;
  #lastRoundMs = Number.NEGATIVE_INFINITY;
  #warnedMs = Number.NEGATIVE_INFINITY;

  constructor(partition: Partition, deps: ShardDeps) {
    this.#partition = partition;
    this.#deps = deps;
    this.#memory = new ShardMemory(deps.stateBudget, 'schedules', partition.topicPartition);
    this.#beganMs = deps.clock.monotonicMs();
    this.#log = new ScheduleLog(partition, deps, this.#ending.signal);
    partition.subscribe({
      nextOffset: Number.POSITIVE_INFINITY as Offset,
      appended: () => {},
      offsetsMoved: () => {},
      ended: () => this.end(),
    });
    this.#unlisten = deps.clock.test?.onSkip('after', () => this.#deliverDue());
    this.#scan();
    this.#renewProducer();
  }

  get isEnded(): boolean {
    return this.#ending.signal.aborted;
  }

  get waiting(): number {
    return this.#window?.live.totals.count ?? 0;
  }

  get overdueMs(): number {
    const window = this.#window;
    // Any record may be due that the scan has not found yet.
    if (window === null) return this.isEnded ? 0 : this.#deps.clock.monotonicMs() - this.#beganMs;
    const sent = [...window.outboxes].flatMap(([target, at]) =>
      this.#arrived.has(target) || this.#deps.targets.isSuspended(target) ? [] : at,
    );
    const times = [...window.heads(), ...sent].map(({ dueMs }) => dueMs);
    const firstMs = [...times, window.horizonMs, window.parkedMs]
      .filter((ms) => ms !== PURGED_MS)
      .reduce((a, b) => Math.min(a, b), Number.POSITIVE_INFINITY);
    return this.#deps.now().earliestMs - firstMs;
  }

  /** Set while the shard waits for memory. */
  get whyStopped(): Advice<string> | undefined {
    return this.isEnded ? undefined : this.#memory.whyWaiting;
  }

  bytesUnder(prefix: string): number {
    if (this.#scanned === null) return 0;
    const { live, repeats } = this.#scanned;
    return indexBytes(live.totals.countUnder(prefix), repeats.countUnder(prefix));
  }

  end(): void {
    this.#ending.abort(new ApiError(Errors.NOT_COORDINATOR));
    this.#unlisten?.();
    this.#alarm?.cancel();
    this.#window = null;
    this.#scanned = null;
    this.#charge();
  }

  purged(topicId: TopicId): void {
    this.#scanned?.purged(topicId);
  }

  async list(request: ListScheduledRequest): Promise<ListScheduledResponse> {
    const page = await this.#deps.lister.list(this.#log, this.#filledWindow(), request);
    await this.#log.committed(this.#log.endOffset, COMMIT_TIMEOUT_MS);
    return page;
  }

  /** Only repeating entries need the scan. For others it is enough that it reads on to the end of the log. */
  async store(request: ScheduleRequest): Promise<StoreScheduledResponse> {
    const { random, targets } = this.#deps;
    const { log } = this.#partition;
    const producer =
      request.producerId === undefined
        ? undefined
        : {
            id: producerId(storedProducerId(request.topic, request.producerId)),
            epoch: request.serial,
            baseSequence: request.fingerprint === undefined ? 0 : sequenceOf(request.fingerprint),
          };
    const known = producer && log.producer(producer.id);
    // The records of a repeat may have been delivered or cancelled since.
    const isRepeat = producer !== undefined && known?.epoch === producer.epoch;
    if (isRepeat && known.batches[0]?.firstSequence !== producer.baseSequence)
      throw new ApiError(Errors.INVALID_REQUEST, REUSED_ID);
    let endedIds: string[] = [];
    if (!isRepeat) {
      const topic = targets.byName(request.topic);
      const now = this.#deps.now();
      const records = admit(request, {
        topic,
        now,
        ...this.#capacityFor(topic),
        spread: random.uint32(),
        repeats: request.entries.some(repeats) ? this.#filledWindow().repeats : undefined,
      });
      if (!Array.isArray(records)) return { response: records, endedIds };
      endedIds = this.#endedBy(records);
      if (records.length > 0) this.#log.append(records, this.#window, producer);
      this.#charge();
      let dueMs = Number.POSITIVE_INFINITY;
      for (const { value } of records) if (value !== null) dueMs = Math.min(dueMs, dueOf(value));
      this.#wakeIn(dueMs - now.earliestMs);
    }
    await this.#log.committed(log.logEndOffset, COMMIT_TIMEOUT_MS);
    return { response: STORED, endedIds };
  }

  #filledWindow(): Window {
    if (this.#window !== null) return this.#window;
    const detail = `the new leader of ${this.#name} still reads what waits there`;
    const { whyStopped } = this;
    throw new ApiError(
      Errors.COORDINATOR_LOAD_IN_PROGRESS,
      whyStopped ? adviceText(whyStopped) : detail,
    );
  }

  #endedBy(records: readonly StoredRecord[]): string[] {
    const standing = this.#window?.repeats;
    if (!standing?.size) return [];
    return records
      .filter(({ key, value }) => !(value && isRepeating(value)) && standing.get(textOf(key)))
      .map(({ key }) => idIn(key));
  }

  get #name(): string {
    return partitionName(this.#partition.topicPartition);
  }

  #charge(): void {
    const window = this.#scanned;
    this.#memory.set(
      onHeap(window ? indexBytes(window.live.totals.count, window.repeats.size) : 0),
    );
  }

  #capacityFor(topic: TargetTopic | undefined): Pick<Circumstances, 'freeCapacity' | 'full'> {
    const { whyStopped } = this;
    if (whyStopped !== undefined)
      return { freeCapacity: 0, full: refuse('SCHEDULES_FULL', adviceText(whyStopped)) };
    const prefix = topic?.prefix ?? '';
    if (this.#memory.isFull && !this.#memory.isSmallUser(this.#deps.bytesUnder(prefix))) {
      const why = this.#memory.whyRefused(
        `more scheduled records of topic ${topic?.name}`,
        'wait until some are due, cancel some',
      );
      return { freeCapacity: 0, full: refuse('SCHEDULES_FULL', why) };
    }
    const { maxWeight } = this.#deps;
    const detail = `${this.#name} may hold ${maxWeight} bytes, and topic ${topic?.name} has used its share; wait until some of its records are due, cancel some, or raise schedule.partition.max.bytes`;
    const freeCapacity = this.#window?.live.totals.capacityFor(prefix, maxWeight) ?? maxWeight;
    return { freeCapacity, full: refuse('SCHEDULES_FULL', detail) };
  }

  /** After a test's skip. It does not wait for partitions that cannot take records. */
  #deliverDue(): SkipCondition {
    const { targets, now } = this.#deps;
    // A delay is rounded up by a millisecond.
    const untilMs = now().latestMs + 1;
    const isOwed = (target: Target, dueMs: number): boolean =>
      dueMs <= untilMs &&
      !(targets.isSuspended(target) || targets.lacksLeader(target) || targets.isRestoring(target));
    this.#wakeIn(0);
    return () => {
      const window = this.#window;
      const isBehind =
        window === null ||
        window.horizonMs <= untilMs ||
        [...window.heads()].some(({ target, dueMs }) => isOwed(target, dueMs)) ||
        [...window.outboxes].some(
          ([target, { dueMs }]) => !this.#arrived.has(target) && isOwed(target, dueMs),
        );
      return isBehind && !this.isEnded
        ? `${this.#name} has not delivered all due records`
        : undefined;
    };
  }

  #wakeIn(ms: number): void {
    const { clock, slices, background } = this.#deps;
    const nowMs = clock.monotonicMs();
    const atMs = Math.max(nowMs + Math.min(Math.max(0, ms), IDLE_MS), this.#lastRoundMs + ROUND_MS);
    if (this.isEnded) return;
    this.#alarm ??= new Alarm(this.#deps, () =>
      background(
        'deliver scheduled records',
        slices.run(() => this.#tick()),
      ),
    );
    this.#alarm.ringBy(atMs);
  }

  #tick(): void {
    // This round does what was asked for while it waited to begin.
    this.#alarm?.cancel();
    const window = this.#window;
    if (window === null) return;
    const { targets } = this.#deps;
    let nextMs = Number.POSITIVE_INFINITY;
    try {
      const nowMs = this.#deps.now().earliestMs;
      this.#runRound(window, nowMs);
      this.#charge();
      for (const [target, outbox] of window.outboxes) {
        if (this.#deps.targets.isSuspended(target)) continue;
        if (!this.#busy.has(target) && !this.#arrived.has(target))
          this.#workFor([target], () => this.#send(target, outbox));
      }
      let heldMs = window.parkedMs;
      for (const { target, dueMs } of window.heads()) {
        if (this.#busy.has(target)) continue;
        const isDown = dueMs <= nowMs && targets.lacksLeader(target);
        const isBlocked = isDown || (dueMs <= nowMs && targets.isRestoring(target));
        if (isDown) heldMs = Math.min(heldMs, dueMs);
        nextMs = Math.min(nextMs, isBlocked ? BLOCKED_MS : dueMs - nowMs);
      }
      if (nowMs - heldMs > COMMIT_TIMEOUT_MS)
        this.#warn({ obstacle: 'a partition takes no records' }, 'scheduled records are held up');
      if (!this.#isRefilling && window.needsRefill()) this.#refill(window);
    } finally {
      this.#wakeIn(nextMs);
    }
  }

  #runRound(window: Window, nowMs: number): void {
    const { clock, targets } = this.#deps;
    const producer = this.#producer;
    const roundMs = ROUND_MS * Math.round(clock.monotonicMs() / ROUND_MS);
    if (producer === null) {
      this.#lastRoundMs = roundMs;
      return;
    }
    const round = planRound(window, {
      nowMs,
      producerIds: producer.ids,
      serial: producer.serial,
      arrived: this.#arrived,
      isBusy: (target) => this.#busy.has(target) || targets.isRestoring(target),
      isDown: (target) => targets.lacksLeader(target),
      topicOf: (topicId) => targets.byId(topicId),
    });
    for (const target of round.unknown)
      this.#workFor([target], () => targets.learn(target, this.#ending.signal));
    // Bodies take memory until they are packed, so those of one round are read at a time.
    if (round.unread.size > 0 && this.#isReadingBodies) this.#lastRoundMs = roundMs;
    else if (round.unread.size > 0) this.#readBodies(window, round.unread);
    if (round.records.length === 0) return;
    this.#lastRoundMs = roundMs;
    try {
      this.#log.append(round.records, window);
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      // Too few replicas are in sync, or the disk is full. Nothing has changed, and the next round
      // tries again.
      this.#warn({ obstacle: error.message }, 'scheduled records are held up');
      return;
    }
    this.#arrived.clear();
    if (++producer.serial > MAX_SERIAL) this.#renewProducer();
    this.#report(round);
  }

  #report({ dropped, postponed }: Round): void {
    const { meters } = this.#deps;
    meters.dropped.add(dropped);
    meters.postponed.add(postponed.length);
    if (postponed.length === 0) return;
    const { topic, entry, refusal } = postponed[0]!;
    const record = `${topic}/${idIn(bytesOf(entry.key))}`;
    this.#warn(
      { record, reason: refusal.detail },
      'a topic refuses a scheduled record, which waits on',
    );
  }

  async #send(target: Target, { offset, bytes }: StoredOutbox): Promise<void> {
    await this.#log.committed(offset + 1, COMMIT_TIMEOUT_MS);
    const deliver = () => this.#deliver(target, offset);
    await this.#deps.deliveries.run(deliver, undefined, bytes + DELIVERY_BYTES);
  }

  /** The outbox is read anew for each attempt, so that targets that are down take no memory. */
  async #deliver(target: Target, offset: number): Promise<void> {
    const { targets, meters, now } = this.#deps;
    let outbox: Outbox | undefined;
    await this.#log.valuesAt([offset], (value) => {
      outbox = decodeOutbox(new Uint8Array(value));
    });
    if (outbox === undefined)
      throw new ApiError(Errors.OFFSET_OUT_OF_RANGE, `offset ${offset} is gone`);
    const outcome = await targets.deliver(target, outbox, this.#ending.signal);
    if (outcome === 'suspended') return;
    if (outcome === 'moved') return this.#reopen(target, outbox);
    this.#arrived.add(target);
    meters[outcome].add(outbox.count);
    if (outcome === 'delivered')
      meters.lateness.observe(Math.max(0, now().earliestMs - outbox.dueMs) / 1000);
  }

  #reopen(target: Target, outbox: Outbox): void {
    const topic = this.#deps.targets.byId(placeOf(target).topicId);
    // The leadership may have ended during the delivery, or the topic may have been purged.
    if (this.#window === null || typeof topic === 'string') return;
    this.#log.append(reopenOutbox(target, outbox, topic.prefix), this.#window);
  }

  #readBodies(window: Window, unread: Round['unread']): void {
    const offsets = [...unread.values()].flat().map(({ offset }) => offset);
    this.#isReadingBodies = true;
    this.#workFor([...unread.keys()], async () => {
      await this.#log.valuesAt(offsets, (value, offset) => window.keepBody(offset, bodyIn(value)));
      this.#isReadingBodies = false;
    });
  }

  /** Rounds go on meanwhile. */
  #refill(window: Window): void {
    const { refills, meters } = this.#deps;
    this.#isRefilling = true;
    this.#keepTrying(async () => {
      meters.refillBytes.add(await refills.run(() => this.#log.refill(window)));
      this.#isRefilling = false;
    });
  }

  #scan(): void {
    const { clock, random, scans, meters, logger, targets, budgetBytes, now } = this.#deps;
    const isRemoved = (target: Target): boolean => targets.isRemoved(target);
    const isSuspended = (target: Target): boolean => targets.isSuspended(target);
    const isHeld = (target: Target): boolean =>
      isSuspended(target) ||
      targets.lacksLeader(target) ||
      targets.isRestoring(target) ||
      (this.#busy.get(target) ?? Number.POSITIVE_INFINITY) < clock.monotonicMs() - HELD_MS;
    const limits = { budgetBytes, isHeld, isSuspended, isRemoved, nowMs: () => now().earliestMs };
    const mayGoOn = (readShare: number): boolean => {
      this.#charge();
      if (!this.#memory.mayKeep(readShare)) this.#scanned = null;
      return this.#scanned !== null;
    };
    const scan = async (): Promise<boolean> => {
      if (this.isEnded) return true;
      const window = new Window(limits, [random.uint32(), random.uint32()]);
      this.#scanned = window;
      const isDone = await this.#log.scan(window, mayGoOn, () => {
        this.#window = this.#scanned;
        this.#memory.loaded();
      });
      if (!isDone) return false;
      meters.scans.add(1);
      const { unreadable } = window.live;
      if (unreadable > 0)
        logger.warn(
          { partition: this.#name, unreadable },
          'records that this version cannot read are passed over',
        );
      return true;
    };
    this.#keepTrying(async () => {
      while (!(await scans.run(scan)))
        await this.#memory.awaitRoom(this.#deps.timers, this.#ending.signal);
    });
  }

  /**
   * Each leadership has producer ids of its own, so two leaders never give one serial to different
   * batches.
   */
  #renewProducer(): void {
    this.#producer = null;
    this.#keepTrying(async () => {
      const { producerIds } = this.#deps;
      const ids = { fixed: await producerIds.next(), byKey: await producerIds.next() };
      this.#producer = { ids, serial: 0 };
    });
  }

  #workFor(targets: readonly Target[], work: () => Promise<void>): void {
    for (const target of targets) this.#busy.set(target, this.#deps.clock.monotonicMs());
    this.#keepTrying(async () => {
      await work();
      for (const target of targets) this.#busy.delete(target);
    });
  }

  /** Repeats work until it succeeds or the shard ends. Then it begins a round. */
  #keepTrying(work: () => Promise<void>): void {
    const { background } = this.#deps;
    const repeat = async (): Promise<void> => {
      for (const retrier = new Retrier(this.#deps); !this.isEnded; await retrier.pause()) {
        try {
          await work();
          return this.#wakeIn(0);
        } catch (error) {
          if (this.isEnded) return;
          if (!(error instanceof ApiError))
            background('deliver scheduled records', Promise.reject(error));
          else if (retrier.failures >= FAILURES_UNTIL_WARNING)
            this.#warn({ obstacle: error.message }, 'scheduled records are held up');
        }
      }
    };
    background('deliver scheduled records', repeat());
  }

  /** Once a minute at most. */
  #warn(fields: object, message: string): void {
    const { clock, logger } = this.#deps;
    if (clock.monotonicMs() - this.#warnedMs < 60_000) return;
    this.#warnedMs = clock.monotonicMs();
    logger.warn({ partition: this.#name, ...fields }, message);
  }
}
