import { type Compression, canCompress, codecOfTopic } from '../../base/codec/compression.ts';
import type { Clock, Random } from '../../base/env/ports.ts';
import { ERASE_HEADER } from '../../core/records/erase-marker.ts';
import type { NewRecord } from '../../core/records/record.ts';
import type { TopicMetadata } from '../cluster/cluster-metadata.ts';
import { BatchMemory } from './batch-memory.ts';
import { PartitionQueue, type PartitionQueueSettings } from './partition-queue.ts';
import { StickyPartitioner } from './partitioner.ts';
import { ProducerBatch, type ProducerBatchContext, type TakeBack } from './producer-batch.ts';

export interface RecordAccumulatorSettings extends PartitionQueueSettings {
  readonly compression: Compression;
  /** The uncompressed size at which a batch is full. */
  readonly batchBytes: number;
  /** The size to which a batch may grow while its partition is at the in-flight limit. */
  readonly mostBatchBytes: number;
  /** Bytes of all records that are not settled, without the reserve. */
  readonly bufferBytes: number;
}

/** The queues of one topic. */
export interface TopicQueues {
  readonly name: string;
  /** Replaced when newer metadata arrives. */
  metadata: TopicMetadata;
  /** That by which the records in its batches were routed. */
  routedBy: TopicMetadata;
  /** Set while `routedBy` has an outdated number of partitions. It takes the records back. */
  takeBack: TakeBack | undefined;
  readonly queues: PartitionQueue[];
  /** How many batches of each partition are not settled. */
  readonly unsettled: number[];
  readonly partitioner: StickyPartitioner;
  readonly hasLeader: (partition: number) => boolean;
  /** These are below those of the settings once a broker has refused a batch as too large. */
  batchBytes: number;
  mostBatchBytes: number;
}

/** The lower bound of the batch size, however small a topic's limit is. */
const LEAST_BATCH_BYTES = 1024;
/** Beyond `bufferBytes`, for the partitions that are not what has filled the buffer. */
const RESERVE_SHARE = 1 / 4;

/** The topic was made again, or a broker that lags has described the deleted one. */
const isAnew = ({ metadata, routedBy }: TopicQueues): boolean =>
  metadata.topicId !== routedBy.topicId;

/** All records of a producer that are not settled, by partition, and the memory they take. */
export class RecordAccumulator {
  readonly #settings: RecordAccumulatorSettings;
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #context: ProducerBatchContext;
  readonly #topics = new Map<string, TopicQueues>();
  readonly #unsettled = new Set<ProducerBatch>();
  /** By the serial of the last batch that they wait for. */
  readonly #flushes = new Map<number, PromiseWithResolvers<void>>();
  /** The non-empty queues, the most recently served last. */
  readonly active: Set<PartitionQueue> = new Set();
  /** Set when a batch has become full. The sender clears it. */
  hasNewFullBatch = false;
  /** How many batches were taken back. */
  withdrawnCount = 0;
  #spaceFreed: PromiseWithResolvers<void> | undefined;
  #usedBytes = 0;
  #serial = 0;

  constructor(
    settings: RecordAccumulatorSettings,
    env: { readonly clock: Clock; readonly random: Random },
  ) {
    this.#settings = settings;
    this.#clock = env.clock;
    this.#random = env.random;
    this.#context = {
      compression: settings.compression,
      memory: new BatchMemory(settings.bufferBytes),
      onSettled: (batch) => this.#settled(batch),
      onSplit: (batch, halves) => this.#split(batch, halves),
    };
  }

  /** Bytes that records which are not settled take. */
  get usedBytes(): number {
    return this.#usedBytes;
  }

  get isEmpty(): boolean {
    return this.#unsettled.size === 0;
  }

  /** True while a record waits for buffer space. */
  get isFull(): boolean {
    return this.#spaceFreed !== undefined;
  }

  /** True while a flush is waiting. */
  get isFlushing(): boolean {
    return this.#flushes.size > 0;
  }

  topic(name: string): TopicQueues | undefined {
    return this.#topics.get(name);
  }

  /** A topic that is there already only gets the metadata. */
  addTopic(metadata: TopicMetadata): TopicQueues {
    const known = this.#topics.get(metadata.name);
    if (known !== undefined) return Object.assign(known, { metadata });
    const topic: TopicQueues = {
      name: metadata.name,
      metadata,
      routedBy: metadata,
      takeBack: undefined,
      queues: [],
      unsettled: [],
      partitioner: new StickyPartitioner(this.#random),
      hasLeader: (partition) => (topic.metadata.partitions[partition]?.leaderId ?? -1) >= 0,
      batchBytes: this.#settings.batchBytes,
      mostBatchBytes: this.#settings.mostBatchBytes,
    };
    this.#topics.set(topic.name, topic);
    return topic;
  }

  /**
   * Appends a record and returns its batch, or `undefined` if the buffer is full.
   *
   * Hot path: one lookup of the topic, one of the batch; the clock only for a new batch.
   *
   * @param wanted the partition, or -1 to have one picked
   */
  append(topic: TopicQueues, record: NewRecord, wanted: number): ProducerBatch | undefined {
    const bound = ProducerBatch.boundOf(record);
    if (!this.#fits(bound)) return undefined;
    let partition = wanted >= 0 ? wanted : this.#pick(topic, record.key);
    // A record that may go to any partition switches partition rather than growing a batch.
    const isFree = wanted < 0 && record.key === null && topic.metadata.partitions.length > 1;
    let batch = this.#openBatch(topic, partition, record, bound, isFree);
    if (batch === undefined) {
      if (wanted < 0) partition = this.#pick(topic, record.key);
      batch =
        this.#openBatch(topic, partition, record, bound, isFree) ??
        this.#newBatch(topic, partition);
    }
    return this.#write(batch, record);
  }

  /** Like `append`, for a record whose call was made at `sinceMs`. It may use the reserve. */
  appendWaiting(
    topic: TopicQueues,
    record: NewRecord,
    partition: number,
    { sinceMs, isFirstInLine }: { readonly sinceMs: number; readonly isFirstInLine: boolean },
  ): ProducerBatch | undefined {
    const bound = ProducerBatch.boundOf(record);
    if (!(isFirstInLine && this.#fits(bound)) && !this.#fitsReserve(topic, partition, bound))
      return undefined;
    const queue = topic.queues[partition];
    if (queue !== undefined) this.closeIfOld(queue, sinceMs);
    const open = this.#openBatch(topic, partition, record, bound, false);
    return this.#write(open ?? this.#newBatch(topic, partition, sinceMs), record);
  }

  /** Picks the partition of a record that may have to wait for its batch. */
  pickAhead(topic: TopicQueues, record: NewRecord): number {
    const partition = this.#pick(topic, record.key);
    if (record.key === null)
      topic.partitioner.pickedAhead(ProducerBatch.boundOf(record), topic.batchBytes);
    return partition;
  }

  /**
   * The records of a batch share the deadline of the first, so it takes new ones only for a short
   * time. Returns when that ends; infinite if no batch is open.
   */
  closeIfOld(queue: PartitionQueue, nowMs: number = this.#clock.monotonicMs()): number {
    if (nowMs >= queue.closesAtMs) this.closeOpen(queue);
    return queue.closesAtMs;
  }

  /** The open batch, if there is one, lingers no longer. */
  closeOpen({ topic, open }: PartitionQueue): void {
    if (open !== undefined) this.#close(this.#topics.get(topic)!, open);
  }

  dropSpareMemory(): void {
    this.#context.memory.clear();
  }

  /** Resolves when the next batch is settled, which frees its bytes. */
  whenSpaceFreed(): Promise<void> {
    this.#spaceFreed ??= Promise.withResolvers();
    return this.#spaceFreed.promise;
  }

  /** The batch is being sent. */
  take(queue: PartitionQueue, batch: ProducerBatch): void {
    if (!batch.isSealed) this.#topics.get(queue.topic)!.partitioner.batchClosed(queue.partition);
    queue.take(batch, this.#clock.monotonicMs());
    this.active.delete(queue);
    this.active.add(queue);
  }

  /**
   * The number of partitions that the leader has to find, so that all producers agree on the
   * partition of a key. 0 if the batch may be stored where it is, whatever that number.
   */
  countToCheck(queue: PartitionQueue, batch: ProducerBatch): number {
    const { routedBy } = this.#topics.get(queue.topic)!;
    return queue.hasRoutedKeysUpTo(batch) ? routedBy.partitions.length : 0;
  }

  /** Hands back the records that were routed by an outdated number of partitions. */
  withdrawStale(queue: PartitionQueue): void {
    const topic = this.#topics.get(queue.topic)!;
    if (topic.takeBack === undefined) return;
    for (const batch of queue.withdraw(isAnew(topic))) {
      this.withdrawnCount++;
      batch.handBack(topic.takeBack);
    }
  }

  /** Resolves when every record that is here now is settled; until then nothing lingers. */
  flush(): Promise<void> {
    if (this.#unsettled.size === 0) return Promise.resolve();
    const flush = this.#flushes.get(this.#serial) ?? Promise.withResolvers<void>();
    this.#flushes.set(this.#serial, flush);
    return flush.promise;
  }

  #fits(bytes: number): boolean {
    return this.#usedBytes === 0 || this.#usedBytes + bytes <= this.#settings.bufferBytes;
  }

  /**
   * A partition may use the reserve if it can send, and holds no more than its share of what is left.
   * So those of a broker that has only just failed cannot use it up.
   */
  #fitsReserve(topic: TopicQueues, partition: number, bytes: number): boolean {
    const freeBytes = this.#settings.bufferBytes * (1 + RESERVE_SHARE) - this.#usedBytes;
    if (bytes > freeBytes || !topic.hasLeader(partition)) return false;
    const queue = topic.queues[partition];
    if (queue === undefined || queue.isEmpty) return true;
    return !queue.isFailing && queue.plainBytes + bytes <= freeBytes / this.active.size;
  }

  #write(batch: ProducerBatch, record: NewRecord): ProducerBatch {
    const before = batch.plainBytes;
    batch.append(record);
    this.#usedBytes += batch.plainBytes - before;
    return batch;
  }

  #pick(topic: TopicQueues, key: Uint8Array | null): number {
    return topic.partitioner.pick(key, topic.metadata.partitions.length, topic.hasLeader);
  }

  /** The open batch if the record fits; otherwise closes it. */
  #openBatch(
    topic: TopicQueues,
    partition: number,
    record: NewRecord,
    bytes: number,
    isFree: boolean,
  ): ProducerBatch | undefined {
    const open = topic.queues[partition]?.open;
    if (open === undefined) return undefined;
    // A broker holds up or refuses a whole batch for a marker. That must not hit earlier records.
    if (record.value === null && record.headers?.some(({ key }) => key === ERASE_HEADER)) {
      this.#close(topic, open);
      return undefined;
    }
    const size = open.plainBytes + bytes;
    if (size <= topic.batchBytes) return open;
    // A batch that cannot be sent yet may grow at no cost. The number of batches in flight is
    // limited, so small ones would leave the broker idle.
    const mayGrow = !isFree && !this.#mayBeSent(topic, partition);
    if (mayGrow && size <= topic.mostBatchBytes) return open;
    this.#close(topic, open);
    return undefined;
  }

  /** Whether so few batches are unanswered that the open one is next. */
  #mayBeSent(topic: TopicQueues, partition: number): boolean {
    return topic.unsettled[partition]! <= this.#settings.maxInFlight;
  }

  #close(topic: TopicQueues, batch: ProducerBatch): void {
    const { partition } = batch.place;
    if (topic.queues[partition]!.isFailing || !topic.hasLeader(partition)) batch.shrink();
    batch.seal();
    topic.partitioner.batchClosed(partition);
    this.hasNewFullBatch = true;
  }

  #newBatch(
    topic: TopicQueues,
    partition: number,
    createdMs: number = this.#clock.monotonicMs(),
  ): ProducerBatch {
    topic.queues[partition] ??= new PartitionQueue(topic.name, partition, this.#settings);
    const queue = topic.queues[partition];
    const serial = ++this.#serial;
    const place = { topic: topic.name, partition, createdMs, serial };
    // A little more, as batches that are not filled differ in size.
    const { lastBatchBytes } = queue;
    const most = Math.max(lastBatchBytes, topic.mostBatchBytes);
    const capacity = Math.min(most, lastBatchBytes + (lastBatchBytes >>> 2));
    const batch = new ProducerBatch(place, capacity, this.#contextOf(topic));
    this.#unsettled.add(batch);
    topic.unsettled[partition] = (topic.unsettled[partition] ?? 0) + 1;
    this.#usedBytes += batch.plainBytes;
    queue.add(batch);
    this.active.add(queue);
    return batch;
  }

  /** The topic's codec wins, as the leader would convert any other. */
  #contextOf({ metadata }: TopicQueues): ProducerBatchContext {
    const compression = codecOfTopic(metadata.compressionType);
    return compression !== undefined && canCompress(compression)
      ? { ...this.#context, compression }
      : this.#context;
  }

  #settled(batch: ProducerBatch): void {
    this.#unsettled.delete(batch);
    this.#usedBytes -= batch.plainBytes;
    const topic = this.#topics.get(batch.place.topic)!;
    const { partition } = batch.place;
    topic.unsettled[partition]!--;
    const open = topic.queues[partition]!.open;
    if (open !== undefined && open.plainBytes > topic.batchBytes) {
      if (this.#mayBeSent(topic, partition)) this.#close(topic, open);
    }
    if (this.#flushes.size > 0) this.#endFlushes();
    this.#spaceFreed?.resolve();
    this.#spaceFreed = undefined;
  }

  #split(batch: ProducerBatch, halves: readonly ProducerBatch[]): void {
    this.#unsettled.delete(batch);
    this.#usedBytes -= batch.plainBytes;
    for (const half of halves) {
      this.#unsettled.add(half);
      this.#usedBytes += half.plainBytes;
    }
    const topic = this.#topics.get(batch.place.topic)!;
    topic.unsettled[batch.place.partition]! += halves.length - 1;
    const halfBytes = Math.max(LEAST_BATCH_BYTES, batch.plainBytes >>> 1);
    topic.batchBytes = Math.min(topic.batchBytes, halfBytes);
    topic.mostBatchBytes = Math.min(topic.mostBatchBytes, halfBytes);
  }

  #endFlushes(): void {
    let oldest = Number.POSITIVE_INFINITY;
    for (const { place } of this.#unsettled) oldest = Math.min(oldest, place.serial);
    for (const [upTo, flush] of this.#flushes) {
      if (upTo >= oldest) break;
      this.#flushes.delete(upTo);
      flush.resolve();
    }
  }
}
