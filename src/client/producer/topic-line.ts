import type { ScheduleEntry } from '../../base/rpc/generated/varve/v1/schedule.ts';
import type { NewRecord } from '../../core/records/record.ts';
import type { RecordMetadata } from '../api/records.ts';
import { isUnknownTopic, type TopicMetadata } from '../cluster/cluster-metadata.ts';
import { VarveError } from '../errors.ts';
import { UNKNOWN_TOPIC_MAX_WAIT_MS } from '../retry.ts';
import type { DeduplicatedRecord } from './deduplicated-record.ts';
import { PartitionLine, type PartitionLineDeps, type PlainItem } from './partition-line.ts';
import { noPartition, type PartitionChoice } from './partitioner.ts';
import type { ProducerBatch, TakeBack } from './producer-batch.ts';
import type { RecordAccumulator, TopicQueues } from './record-accumulator.ts';
import type { RecordCopies } from './record-copies.ts';
import type { ScheduleSender } from './schedule-sender.ts';
import { type Call, Line, type WaitingCalls } from './waiting-calls.ts';

/** One search for metadata. Another follows if calls still wait. */
const SEARCH_MS = 5_000;

export interface TopicLineDeps extends PartitionLineDeps {
  readonly calls: WaitingCalls;
  readonly accumulator: RecordAccumulator;
  readonly schedules: ScheduleSender;
  readonly copies: RecordCopies;
  /** Used instead of the built-in one. */
  readonly partitioner: PartitionChoice | undefined;
}

interface PlainWrite extends PlainItem {
  readonly kind: 'plain';
  /** -1 to have one picked. */
  readonly partition: number;
}

/** What a call stores. Only a plain one may share bytes with the application. */
export type Write =
  | PlainWrite
  | { readonly kind: 'with id'; readonly record: DeduplicatedRecord }
  | { readonly kind: 'schedule'; readonly entry: ScheduleEntry };

export const plainWrite = (
  record: NewRecord,
  partition: number,
  isPinned: boolean = partition >= 0,
): Write => ({
  kind: 'plain',
  record,
  partition,
  isPinned,
  place: undefined,
});

/**
 * Where the calls for one topic wait for their serializers and for its metadata. They leave in
 * their order, each for the line of its partition.
 *
 * The metadata is fetched at the first call. After that, partitions are picked from the cache, and
 * a leader refuses keys that were routed by an outdated number of partitions. When that number
 * changes, new calls wait until all earlier records are settled or taken back from their batches.
 * Those are routed again first, so each key keeps its order.
 */
export class TopicLine {
  /** Set by each call. The producer clears it, to find the topics that are idle. */
  wasUsed = true;
  readonly #name: string;
  readonly #deps: TopicLineDeps;
  /** A call has no item while its serializer runs. */
  readonly #arriving = this.#newLine<Write | undefined>();
  readonly #takenBack = this.#newLine<Write>();
  /** The calls that name a partition which the topic does not have yet. */
  readonly #missing = new Map<number, Line<PlainWrite>>();
  readonly #partitions = new Map<number, PartitionLine>();
  /** The lines for which metadata is being loaded. */
  readonly #searching = new Set<object>();
  #topic: TopicQueues | undefined;
  #isAdvanceDue = false;

  constructor(name: string, deps: TopicLineDeps) {
    this.#name = name;
    this.#deps = deps;
    const known = deps.metadata.freshTopic(name);
    if (known !== undefined && deps.accumulator.topic(name) !== undefined) this.#learn(known);
  }

  /** Nothing of the topic is unsettled here or in a batch. */
  get isIdle(): boolean {
    return this.#isEmpty && !this.#hasBatches;
  }

  /**
   * Hot path: straight into a batch when nothing waits. Throws the errors that are known at once.
   *
   * @param wanted the partition, or -1 to have one picked
   */
  send<Result>(
    record: NewRecord,
    wanted: number,
    signal: AbortSignal | undefined,
  ): ProducerBatch | Promise<Result> {
    this.wasUsed = true;
    const topic = this.#topic;
    const isOpen = topic !== undefined && topic.takeBack === undefined && this.#isEmpty;
    if (!isOpen || wanted >= topic.metadata.partitions.length)
      return this.add(plainWrite(record, wanted), signal);
    const partition = wanted >= 0 ? wanted : this.#choose(topic, record);
    const batch = this.#deps.admission.appendNow(topic, record, partition);
    if (batch === undefined) return this.add(plainWrite(record, partition, wanted >= 0), signal);
    if (wanted >= 0) batch.pinLast();
    return batch;
  }

  add<Result>(write: Write | Promise<Write>, signal: AbortSignal | undefined): Promise<Result> {
    const { calls, copies } = this.#deps;
    this.wasUsed = true;
    calls.checkLimit();
    const call = calls.add(this.#arriving, write instanceof Promise ? undefined : write);
    const promise = call.promise<Result>(signal);
    if (this.#arriving.first === call) this.#advance();
    if (write instanceof Promise) this.#awaitSerializer(call, write);
    else if (call.item === write && write.kind === 'plain') write.record = copies.of(write.record);
    return promise;
  }

  /** Applies new metadata. */
  refresh(): void {
    const known = this.#deps.metadata.topic(this.#name);
    if (this.#topic === undefined && !this.#hasBatches) return;
    if (known !== undefined) this.#learn(known);
    // It may come back with another number of partitions, so new calls must not pick one yet.
    else {
      this.#topic = undefined;
      this.#advanceSoon();
    }
  }

  get #isEmpty(): boolean {
    return this.#unrouted + this.#partitions.size + this.#missing.size === 0;
  }

  get #hasBatches(): boolean {
    return this.#deps.accumulator.topic(this.#name)?.unsettled.some((count) => count > 0) === true;
  }

  get #unrouted(): number {
    return this.#arriving.size + this.#takenBack.size;
  }

  #awaitSerializer(call: Call<Write | undefined>, write: Promise<Write>): void {
    write.then(
      (written) => {
        if (call.hasEnded) return;
        call.item = written;
        this.#advance();
      },
      (error: unknown) => call.reject(error),
    );
  }

  #learn(known: TopicMetadata): void {
    const topic = this.#deps.accumulator.addTopic(known);
    this.#topic = topic;
    if (topic.takeBack || topic.routedBy.partitions.length !== known.partitions.length)
      topic.takeBack = this.#takeBack;
    else topic.routedBy = known;
    for (const [partition, line] of this.#missing) {
      if (partition >= known.partitions.length) continue;
      this.#missing.delete(partition);
      for (const call of line) this.#lineOf(topic, partition).addPlain(call, call.item);
    }
    this.#advance();
  }

  #advance(): void {
    const topic = this.#topic;
    if (topic === undefined) {
      void this.#search(this.#arriving, undefined);
      void this.#search(this.#takenBack, undefined);
      return;
    }
    if (topic.takeBack !== undefined && !this.#takeNewRouting(topic)) return;
    this.#routeAll(topic, this.#takenBack);
    this.#routeAll(topic, this.#arriving);
  }

  /** False while records of the old routing are on their way. */
  #takeNewRouting(topic: TopicQueues): boolean {
    const hasBatches = this.#hasBatches;
    if (hasBatches) void this.#deps.accumulator.whenSpaceFreed().then(() => this.#advanceSoon());
    if (hasBatches || this.#partitions.size > 0) return false;
    topic.routedBy = topic.metadata;
    topic.takeBack = undefined;
    // A partition's batches must be in the order of their deadlines.
    for (const call of [...this.#takenBack].sort((a, b) => a.sinceMs - b.sinceMs))
      call.moveTo(this.#takenBack, call.item);
    // They must not linger, as a flush may wait for their old batches.
    if (this.#takenBack.size > 0) void this.#deps.calls.flush();
    return true;
  }

  readonly #takeBack: TakeBack = (records, { partition, createdMs }) => {
    const { calls, env, settings } = this.#deps;
    // Later records with ids wait for these, and cannot follow them.
    if (this.#partitions.get(partition)?.hasIds)
      return Promise.allSettled(records.map(() => Promise.reject(repartitioned(this.#name))));
    const again = records.map(({ record, isPinned }) =>
      calls.add(this.#takenBack, plainWrite(record, isPinned ? partition : -1), createdMs),
    );
    const leftMs = createdMs + settings.deliveryTimeoutMs - env.clock.monotonicMs();
    const deadline = env.timers.after(Math.max(0, leftMs), () => {
      for (const call of again) call.giveUp();
    });
    this.#advanceSoon();
    const sent = again.map((call) => call.promise<RecordMetadata>(undefined));
    return Promise.allSettled(sent).finally(() => deadline.cancel());
  };

  #routeAll<Item extends Write | undefined>(topic: TopicQueues, line: Line<Item>): void {
    for (let call = line.first; call?.item !== undefined; call = line.first) {
      try {
        this.#route(topic, call, call.item);
      } catch (error) {
        call.reject(error);
      }
    }
  }

  #advanceSoon(): void {
    if (this.#isAdvanceDue || this.#unrouted === 0) return;
    this.#isAdvanceDue = true;
    void Promise.resolve().then(() => {
      this.#isAdvanceDue = false;
      this.#advance();
    });
  }

  #route(topic: TopicQueues, call: Call, write: Write): void {
    const { schedules, accumulator } = this.#deps;
    if (write.kind === 'schedule') schedules.add(this.#name, call, write.entry);
    else if (write.kind === 'with id')
      this.#lineOf(topic, write.record.partitionIn(topic.metadata)).addWithId(call, write.record);
    else if (write.partition >= topic.metadata.partitions.length) this.#awaitPartition(call, write);
    else {
      const chosen = write.partition >= 0 ? write.partition : this.#choose(topic, write.record);
      const partition = chosen >= 0 ? chosen : accumulator.pickAhead(topic, write.record);
      // The application's partitioner may have aborted the call.
      if (!call.hasEnded) this.#lineOf(topic, partition).addPlain(call, write);
    }
  }

  /** The choice of the application's partitioner; -1 if there is none. */
  #choose({ name, metadata }: TopicQueues, { key }: NewRecord): number {
    const partition = this.#deps.partitioner?.(name, key, metadata.partitions.length) ?? -1;
    if (partition >= metadata.partitions.length) throw noPartition(metadata, partition);
    return partition;
  }

  #lineOf(topic: TopicQueues, partition: number): PartitionLine {
    const known = this.#partitions.get(partition);
    if (known !== undefined) return known;
    const line: PartitionLine = new PartitionLine(topic, partition, this.#deps, () => {
      if (this.#partitions.get(partition) === line) this.#partitions.delete(partition);
      if (topic.takeBack !== undefined) this.#advanceSoon();
    });
    this.#partitions.set(partition, line);
    return line;
  }

  #awaitPartition(call: Call, write: PlainWrite): void {
    const { partition } = write;
    const line = this.#missing.get(partition) ?? this.#newLine();
    this.#missing.set(partition, line);
    call.moveTo(line, write);
    void this.#search(line, partition);
  }

  /** Loads the topic, or a partition that it lacks, for as long as the line has calls that need it. */
  async #search<Item>(line: Line<Item>, partition: number | undefined): Promise<void> {
    const { metadata, env } = this.#deps;
    if (this.#searching.has(line)) return;
    this.#searching.add(line);
    while (line.size > 0 && (partition !== undefined || this.#topic === undefined)) {
      try {
        const known = await metadata.load(this.#name, {
          timeoutMs: SEARCH_MS,
          partition: partition ?? 0,
        });
        this.#learn(known);
        if (partition !== undefined && partition >= known.partitions.length)
          failUpTo(
            line,
            env.clock.monotonicMs() - UNKNOWN_TOPIC_MAX_WAIT_MS,
            noPartition(known, partition),
          );
      } catch (error) {
        failUpTo(line, env.clock.monotonicMs() - maxWaitMs(error), error);
      }
    }
    this.#searching.delete(line);
    if (partition !== undefined && this.#missing.get(partition) === line)
      this.#missing.delete(partition);
  }

  #newLine<Item extends Write | undefined>(): Line<Item> {
    return new Line<Item>({
      errorOf: (write, closed) => closed ?? this.#timedOut(write),
      onEnded: () => this.#advanceSoon(),
    });
  }

  #timedOut(write: Write | undefined): VarveError {
    const { metadata, settings } = this.#deps;
    const known = this.#topic?.metadata;
    const cause = metadata.errorOf(this.#name);
    if (isUnknownTopic(cause)) return cause!;
    if (known && write?.kind === 'plain' && write.partition >= known.partitions.length)
      return noPartition(known, write.partition);
    const what =
      write === undefined
        ? 'the serializer has not finished'
        : known === undefined
          ? `no broker has described topic ${this.#name}`
          : `earlier records for ${this.#name} have not left`;
    const message = `${what} within ${settings.deliveryTimeoutMs} ms (deliveryTimeoutMs); the record was not sent${cause ? `; the last error was: ${cause.message}` : ''}`;
    return new VarveError('DELIVERY_TIMEOUT', message, { cause, retriable: true });
  }
}

const repartitioned = (topic: string): VarveError =>
  new VarveError(
    'STALE_METADATA',
    `topic ${topic} has got another number of partitions; the record was not stored, so send it again`,
    { retriable: true },
  );

/** Fails the calls that were made up to a time. Later ones get as long to wait. */
function failUpTo<Item>(line: Line<Item>, madeMs: number, error: unknown): void {
  for (const call of line) {
    if (call.sinceMs > madeMs) return;
    call.reject(error);
  }
}

/** How long to retry the metadata after this error. */
function maxWaitMs(error: unknown): number {
  if (!VarveError.is(error) || !error.retriable) return 0;
  return isUnknownTopic(error) ? UNKNOWN_TOPIC_MAX_WAIT_MS : Number.POSITIVE_INFINITY;
}
