import { delay, orAbort } from '../../base/env/abortable.ts';
import { movedText } from '../../base/model/cutover.ts';
import { partitionName, type TopicPartition } from '../../base/model/ids.ts';
import type { CloseOptions } from '../api/calls.ts';
import type * as api from '../api/consumer.ts';
import type { ConsumerOptions, SeekTarget, StartPosition } from '../api/consumer.ts';
import type { ConsumedBatch, ConsumerRecord } from '../api/records.ts';
import type { OutputOf, Serialization } from '../api/serialization.ts';
import type { AnyRecord, ClientEnv } from '../client-env.ts';
import type { TopicMetadata } from '../cluster/cluster-metadata.ts';
import { argumentError, closedError, VarveError } from '../errors.ts';
import { loopGuard } from '../loop-guard.ts';
import { closeWith, partitionIndex, topicName } from '../options.ts';
import { quietResolvers } from '../quiet-resolvers.ts';
import { LEADERLESS_WARNING } from '../warnings.ts';
import { AppendPuller, type AtomicWrite, type BeforeAppend } from './append-puller.ts';
import { type ConsumerSettings, consumerSettings, startPosition } from './consumer-options.ts';
import { BatchPuller, type BatchSource, RecordPuller } from './consumer-pullers.ts';
import { DecodeRetries } from './decode-retries.ts';
import { Fetcher, type FetcherDeps } from './fetcher.ts';
import type { LookupPartition, LookupPosition } from './offset-lookup.ts';
import {
  PartitionReader,
  ReaderTable,
  type ReadRange,
  type TimeRange,
} from './partition-reader.ts';
import { type Puller, PullIterator } from './pull-iterator.ts';
import { RecordDecoder } from './record-decoder.ts';
import { TombstoneCheck } from './tombstone-check.ts';

/** Leaders that take longer are not waited for, if others have answered. */
const MAX_WAIT_MS = 5_000;
const RETRY_MS = 500;
/** The most partitions that one log line names. */
const NAMED_MAX = 10;

/** The dependencies that a consumer shares with its client. */
export interface ConsumerDeps extends FetcherDeps {
  readonly requestTimeoutMs: number;
  /** As given to `connect`. */
  readonly clientId?: string | undefined;
  readonly onClosed: () => void;
  /** Given if the application runs the loop. */
  readonly isClientClosed?: () => boolean;
  /**
   * Called when a loop has consumed all buffered records and asks for more. The loop waits for its
   * promise.
   */
  readonly onWaiting?: () => Promise<void> | undefined;
  /** Called when a loop ends with a read error. */
  readonly onFailed?: (error: unknown) => void;
  /** The records make up one history, so no event may come twice. */
  readonly isReplay?: boolean;
  /** An empty table to use, for an owner that inspects the readers. */
  readonly readers?: ReaderTable;
  /** The times of the records to hand out. */
  readonly timesOf?: (place: TopicPartition) => TimeRange | undefined;
  /** With `until`, where a partition ends, in place of the end of its log. */
  readonly endOf?: ((place: TopicPartition) => number) | undefined;
}

/** Reads partitions without a group. Implements the public `Consumer`. */
export class Consumer<K extends Serialization = 'bytes', V extends Serialization = 'bytes'>
  implements api.Consumer<K, V>
{
  readonly #settings: ConsumerSettings;
  readonly #env: ClientEnv;
  readonly #deps: ConsumerDeps;
  readonly #signal: AbortSignal | undefined;
  readonly #decoder: RecordDecoder<OutputOf<K>, OutputOf<V>>;
  readonly #readers: ReaderTable;
  readonly #paused = new Set<string>();
  /** Undefined unless it needs all records. A replay judges that itself. */
  readonly #tombstones: TombstoneCheck | undefined;
  readonly #stops: readonly (() => void)[];
  readonly #done = quietResolvers<void>();
  readonly #stopped = Promise.withResolvers<void>();
  #start: Promise<void> | undefined;
  #fetcher: Fetcher | undefined;
  /** Partitions that had no leader at the start, and where they are to begin. */
  #late: readonly PartitionReader[] = [];
  #lateFrom: LookupPosition = 'earliest';
  #isIterating = false;
  #isStopped = false;
  #closed = false;
  #isCutShort = false;

  constructor(options: ConsumerOptions<K, V>, env: ClientEnv, deps: ConsumerDeps) {
    this.#settings = consumerSettings(options, deps);
    this.#env = env;
    this.#deps = deps;
    this.#readers = deps.readers ?? new ReaderTable();
    this.#signal = options.signal;
    if (!deps.isReplay && this.#settings.needsAll) this.#tombstones = new TombstoneCheck();
    this.#decoder = new RecordDecoder(
      options,
      this.#settings.maxDecompressedBytes,
      new DecodeRetries(options, env, deps.logger),
    );
    const { metadata } = deps;
    const { subscription } = this.#settings;
    this.#stops = [
      metadata.onChange(() => {
        this.#adoptNewPartitions();
        const refusal = this.#fetcher && this.#refusalOfCopies();
        if (refusal) this.#fetcher!.fail(this.#readers.all[0]!, refusal);
      }),
      metadata.keepFresh(() => subscription.keys()),
      // A program may wait for a projection to reach a record in a new partition.
      ...(deps.isReplay
        ? [metadata.watch(() => (this.#fetcher ? [...subscription.keys()] : []))]
        : []),
      deps.onClosed,
    ];
  }

  [Symbol.asyncIterator](): AsyncIterator<ConsumerRecord<OutputOf<K>, OutputOf<V>>, undefined> {
    return this.guardedLoop(loopGuard());
  }

  /** For a replay, whose loop starts before that of its consumer. */
  guardedLoop(
    cutShort: () => void,
  ): AsyncIterator<ConsumerRecord<OutputOf<K>, OutputOf<V>>, undefined> {
    this.#begin();
    const puller = new RecordPuller(this.#source(cutShort), this.#decoder);
    return this.#iterator(puller);
  }

  batches(): AsyncIterable<ConsumedBatch<OutputOf<K>, OutputOf<V>>> {
    return {
      [Symbol.asyncIterator]: () => {
        this.#begin();
        const puller = new BatchPuller(this.#source(loopGuard()), this.#decoder);
        return this.#iterator(puller);
      },
    };
  }

  /**
   * For projections. Only event stores and tables have appends.
   *
   * @param stores see `RecordDecoder.stores`
   */
  atomicWrites(
    stores: ReadonlySet<string>,
    before?: BeforeAppend,
  ): AsyncIterator<AtomicWrite<OutputOf<K>, OutputOf<V>>, undefined> {
    this.#begin();
    this.#decoder.stores = stores;
    const hasAppends = (topic: string): boolean => {
      const keyIndex = this.#deps.metadata.topic(topic)?.keyIndex;
      return keyIndex !== 'none' && keyIndex !== 'lookup';
    };
    // A projection commits only the records that it got, so its loop needs no guard.
    const source = this.#source(() => {});
    const puller = new AppendPuller(source, this.#decoder, hasAppends, before);
    return this.#iterator(puller);
  }

  async seek(target: SeekTarget): Promise<void> {
    const position = positionOf(target);
    await this.#started();
    const reader = this.#reader(target);
    const { readCommitted, requestTimeoutMs: timeoutMs } = this.#settings;
    const { offsets } = this.#deps;
    const needsAll = this.#tombstones !== undefined;
    const found = await offsets.find([reader], position, { readCommitted, timeoutMs, needsAll });
    if (this.#closed) throw closedError('consumer');
    this.#fetcher?.stop(reader);
    reader.moveTo(found[0]!);
    reader.isPlaced = true;
    reader.unbrokenTo = reader.position;
    this.#tombstones?.moved(reader, isOffset(position));
    this.#fetcher?.wake();
  }

  pause(partitions: readonly TopicPartition[]): void {
    for (const one of listOf(partitions)) {
      this.#paused.add(nameOf(one));
      const reader = this.#readers.get(one.topic, one.partition);
      if (reader === undefined) continue;
      reader.isPaused = true;
      this.#fetcher?.stop(reader);
    }
  }

  resume(partitions: readonly TopicPartition[]): void {
    for (const one of listOf(partitions)) {
      this.#paused.delete(nameOf(one));
      const reader = this.#readers.get(one.topic, one.partition);
      if (reader !== undefined) reader.isPaused = false;
    }
    this.#fetcher?.wake();
  }

  position({ topic, partition }: TopicPartition): number | undefined {
    const reader = this.#readers.get(topic, partition);
    return reader?.isPlaced ? reader.position : undefined;
  }

  get done(): Promise<void> {
    return this.#done.promise;
  }

  stop(): void {
    if (this.#isStopped) return;
    this.#isStopped = true;
    this.#stopped.resolve();
    if (!this.#isIterating) this.#done.resolve();
    this.#end();
  }

  close(options?: CloseOptions): Promise<void> {
    return closeWith(options, () => this.#close());
  }

  async #close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    const isUnfinished = this.#isIterating && !this.#fetcher?.isFinished;
    this.#isCutShort = isUnfinished && this.#deps.isClientClosed?.() === true;
    for (const stop of this.#stops) stop();
    this.#end();
    this.#done.resolve();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  #begin(): void {
    if (this.#closed) throw closedError('consumer');
    if (this.#isIterating) {
      throw argumentError('the consumer is being read already; use one consumer for each loop');
    }
    this.#isIterating = true;
  }

  #iterator<T extends AnyRecord | ConsumedBatch<unknown, unknown>>(
    puller: Puller<T>,
  ): PullIterator<T> {
    const { group, yielder } = this.#deps;
    return new PullIterator(this.#env.tracing?.puller(puller, group) ?? puller, yielder);
  }

  #source(cutShort: () => void): BatchSource {
    return {
      take: () => {
        this.#signal?.throwIfAborted();
        return this.#fetcher?.buffer.take();
      },
      putBack: (batch) => this.#fetcher!.putBack(batch),
      wait: async () => {
        const hasMore = await this.#wait();
        if (!hasMore && this.#isCutShort) cutShort();
        return hasMore;
      },
      advance: (reader, offset) => this.#fetcher?.buffer.advance(reader, offset),
      end: (failure) => {
        this.#end();
        if (failure !== undefined) {
          this.#done.reject(failure.error);
          this.#deps.onFailed?.(failure.error);
        } else if (this.#isStopped) this.#done.resolve();
      },
    };
  }

  /** Waits for the next batch; false at the end. */
  async #wait(): Promise<boolean> {
    if (this.#closed || this.#isStopped) return false;
    const signal = this.#signal;
    signal?.throwIfAborted();
    const started = orAbort(this.#started(), signal);
    // Only the first wait of a loop races, as each race stays in memory until `stop`.
    await (this.#fetcher === undefined ? Promise.race([started, this.#stopped.promise]) : started);
    // Meanwhile the loop may have been left, or the consumer closed.
    if (this.#closed || !this.#isIterating) return false;
    if (this.#fetcher === undefined) {
      const refusal = this.#refusalOfCopies();
      if (refusal) throw refusal;
      const checkResponse = this.#tombstones?.check.bind(this.#tombstones);
      const deps = { ...this.#deps, checkResponse };
      this.#fetcher = new Fetcher(this.#settings, this.#env, deps, this.#readers);
      if (this.#late.length > 0) void this.#placeLate(this.#fetcher);
    }
    if (this.#fetcher.isFinished) {
      this.#done.resolve();
      return false;
    }
    const working = this.#deps.onWaiting?.();
    if (working !== undefined) {
      await working;
      if (this.#closed || !this.#isIterating) return false;
    }
    await orAbort(this.#fetcher.buffer.whenArrived(), signal);
    return !this.#closed && this.#isIterating;
  }

  /** A store that has moved would seem idle for ever. With its copy, it gives each event twice. */
  #refusalOfCopies(): VarveError | undefined {
    const { subscription, untilEnd } = this.#settings;
    for (const name of subscription.keys()) {
      const { movedTo, copyOf } = this.#deps.metadata.topic(name) ?? {};
      if (movedTo !== undefined && !untilEnd && !subscription.has(movedTo))
        return new VarveError('POLICY_VIOLATION', movedText(name, movedTo));
      if (copyOf !== undefined && this.#deps.isReplay && subscription.has(copyOf))
        return argumentError(
          `${name} is a copy of ${copyOf}, so a replay or projection of both would get its events twice; read only ${name}`,
        );
    }
    return undefined;
  }

  #end(): void {
    this.#isIterating = false;
    this.#fetcher?.close();
    this.#fetcher = undefined;
  }

  #started(): Promise<void> {
    if (this.#closed) return Promise.reject(closedError('consumer'));
    this.#start ??= this.#findPartitions().catch((error: unknown) => {
      // The next loop tries again.
      this.#start = undefined;
      throw error;
    });
    return this.#start;
  }

  async #findPartitions(): Promise<void> {
    const { subscription, from, requestTimeoutMs: timeoutMs } = this.#settings;
    const { metadata } = this.#deps;
    const startMs = this.#env.clock.wallMs();
    const signal = this.#signal;
    const names = [...subscription.keys()];
    const topics = await Promise.all(
      names.map((name) => {
        const partition = Math.max(0, ...(subscription.get(name) ?? []));
        return metadata.load(name, { timeoutMs, signal, partition });
      }),
    );
    const partitions = topics.flatMap((topic) =>
      chosenPartitions(topic, subscription.get(topic.name)),
    );
    let ranges = await this.#findRanges(partitions, from, Math.min(timeoutMs, MAX_WAIT_MS));
    if (!ranges.some((range) => range !== undefined)) {
      // Without any partition the loop fails, and says why.
      await this.#expectLeaders(partitions, timeoutMs);
      ranges = await this.#findRanges(partitions, from, timeoutMs);
    }
    const readers = partitions.map((one, at) => this.#add(one, ranges[at]));
    for (const reader of readers) this.#tombstones?.moved(reader, isOffset(from));
    this.#late = readers.filter(({ isPlaced }) => !isPlaced);
    // Records that are written meanwhile are not to be missed.
    this.#lateFrom = pinned(from, startMs);
  }

  /**
   * Where partitions are to be read; undefined for those whose leaders have not answered in time.
   */
  async #findRanges(
    partitions: readonly LookupPartition[],
    from: LookupPosition,
    timeoutMs: number,
  ): Promise<(ReadRange | undefined)[]> {
    const { untilEnd, endsAtTransaction, readCommitted, requestTimeoutMs } = this.#settings;
    const { offsets, endOf } = this.#deps;
    const options = { readCommitted, timeoutMs, signal: this.#signal };
    // The end is fetched first, so records written between the two calls lie beyond it.
    let ends: (number | undefined)[] = partitions.map(() => Number.POSITIVE_INFINITY);
    if (endOf !== undefined) ends = partitions.map(endOf);
    else if (endsAtTransaction) ends = await offsets.findSome(partitions, 'latest', options);
    else if (untilEnd) ends = await offsets.findEnds(partitions, options, requestTimeoutMs);
    const answered = partitions.filter((_, at) => ends[at] !== undefined);
    // Only a time that the program has given counts, and not one that stands for the end.
    const needsAll = this.#tombstones !== undefined && from === this.#settings.from;
    // A second lookup would find a later end, and too few records would precede this one.
    const found =
      untilEnd && typeof from === 'object' && 'last' in from
        ? offsets.countBack(
            answered,
            ends.filter((end) => end !== undefined),
            from.last,
            options,
          )
        : offsets.findSome(answered, from, { ...options, needsAll });
    const starts = (await found).values();
    return ends.map((endOffset) => {
      const position = endOffset === undefined ? undefined : starts.next().value;
      return position === undefined ? undefined : { position, endOffset: endOffset! };
    });
  }

  /** Fails, with the reason, if any of these partitions has no leader that answers in time. */
  async #expectLeaders(partitions: readonly LookupPartition[], timeoutMs: number): Promise<void> {
    const { readCommitted } = this.#settings;
    const options = { readCommitted, timeoutMs, signal: this.#signal };
    await this.#deps.offsets.find(partitions, 'latest', options);
  }

  /**
   * Starts the late partitions once they have a leader, while the loop reads the others. With
   * `until: 'end'` the loop fails if that takes too long.
   */
  async #placeLate(fetcher: Fetcher): Promise<void> {
    const { clock, timers } = this.#env;
    const { untilEnd, requestTimeoutMs } = this.#settings;
    const partitions = this.#late.slice(0, NAMED_MAX).map(partitionName);
    this.#deps.logger.warn({ partitions, count: this.#late.length }, LEADERLESS_WARNING);
    const deadlineMs = clock.monotonicMs() + requestTimeoutMs;
    while (this.#late.length > 0 && this.#fetcher === fetcher) {
      const late = this.#late;
      try {
        await delay(RETRY_MS, timers, this.#signal);
        const isOver = untilEnd && clock.monotonicMs() >= deadlineMs;
        if (isOver) await this.#expectLeaders(late, MAX_WAIT_MS);
        const ranges = await this.#findRanges(late, this.#lateFrom, MAX_WAIT_MS);
        for (const [at, range] of ranges.entries()) if (range !== undefined) late[at]!.place(range);
        this.#late = late.filter((_, at) => ranges[at] === undefined);
        fetcher.wake();
      } catch (error) {
        if (VarveError.is(error) && error.retriable && !untilEnd) continue;
        fetcher.fail(late[0]!, error);
        return;
      }
    }
  }

  /** Partitions added to a topic later are read from their beginning. */
  #adoptNewPartitions(): void {
    if (this.#readers.all.length === 0 || this.#settings.untilEnd || this.#closed) return;
    for (const [name, chosen] of this.#settings.subscription) {
      const topic = this.#deps.metadata.topic(name);
      const first = this.#readers.get(name, 0);
      if (chosen !== undefined || topic?.topicId !== first?.topicId) continue;
      for (const partition of topic?.partitions.keys() ?? []) {
        if (this.#readers.get(name, partition) !== undefined) continue;
        const range = { position: 0, endOffset: Number.POSITIVE_INFINITY };
        this.#add({ topic: name, partition, topicId: topic!.topicId }, range);
      }
    }
    this.#fetcher?.wake();
  }

  #add(place: Required<LookupPartition>, range: ReadRange | undefined): PartitionReader {
    const reader = new PartitionReader(place, place.topicId, range);
    reader.isPaused = this.#paused.has(partitionName(place));
    reader.times = this.#deps.timesOf?.(place);
    this.#readers.add(reader);
    return reader;
  }

  #reader(place: TopicPartition): PartitionReader {
    const reader = this.#readers.get(place.topic, place.partition);
    if (reader !== undefined) return reader;
    throw argumentError(`${nameOf(place)} is not among the partitions of this consumer`);
  }
}

const isOffset = (from: StartPosition): boolean => typeof from === 'object' && 'offset' in from;

/** A position that counts from the end, with the end as it was at that time. */
function pinned(from: LookupPosition, timestampMs: number): LookupPosition {
  if (from === 'latest') return { timestampMs };
  return typeof from === 'object' && 'last' in from ? { ...from, timestampMs } : from;
}

function chosenPartitions(
  topic: TopicMetadata,
  chosen: readonly number[] | undefined,
): Required<LookupPartition>[] {
  const { name, topicId, partitions } = topic;
  const wrong = chosen?.find((partition) => partition >= partitions.length);
  if (wrong !== undefined) {
    throw argumentError(`topic ${name} has partitions 0 to ${partitions.length - 1}, not ${wrong}`);
  }
  return [...(chosen ?? partitions.keys())].map((partition) => ({
    topic: name,
    partition,
    topicId,
  }));
}

export const positionOf = ({ offset, timestampMs }: SeekTarget): StartPosition =>
  startPosition(offset === undefined ? { timestampMs } : { offset });

/** Validates a partition and returns its name. */
export const nameOf = ({ topic, partition }: TopicPartition): string =>
  partitionName({ topic: topicName(topic), partition: partitionIndex(partition, topic) });

function listOf(partitions: readonly TopicPartition[]): readonly TopicPartition[] {
  if (Symbol.iterator in Object(partitions)) return partitions;
  throw argumentError("give a list of partitions, such as `[{ topic: 'orders', partition: 0 }]`");
}

export const namesOf = (partitions: readonly TopicPartition[]): string[] =>
  Array.from(listOf(partitions), nameOf);
