import { Compression as Codec, type Compression, compress } from '../../base/codec/compression.ts';
import { ByteWriter } from '../../base/codec/writer.ts';
import { assert } from '../../base/model/assert.ts';
import { type ProducerId, producerId } from '../../base/model/ids.ts';
import { BATCH_HEADER_BYTES, BatchView } from '../../core/records/batch-view.ts';
import { type NewRecord, writeRecord } from '../../core/records/record.ts';
import { RecordCursor } from '../../core/records/record-cursor.ts';
import { type BatchProducer, sealBatch } from '../../core/records/seal-batch.ts';
import type { RecordMetadata } from '../api/records.ts';
import type { VarveError } from '../errors.ts';
import type { BatchMemory } from './batch-memory.ts';

/** Length, attributes, time, offset, two lengths and a count at their longest. */
export const MAX_RECORD_OVERHEAD_BYTES = 40;
/** Two lengths at their longest. */
const MAX_HEADER_OVERHEAD_BYTES = 10;

/** The result of each record of a batch; throws for one that failed. */
export interface BatchOutcome {
  metadataOf(index: number): RecordMetadata;
}

interface BatchedRecord {
  readonly record: NewRecord;
  readonly isPinned: boolean;
}

/** Sends the records of a batch again. Only those that are pinned stay in their partition. */
export type TakeBack = (
  records: readonly BatchedRecord[],
  from: ProducerBatchPlace,
) => Promise<PromiseSettledResult<RecordMetadata>[]>;

/** Settings that all batches of a producer share. */
export interface ProducerBatchContext {
  readonly compression: Compression;
  readonly memory: BatchMemory;
  /** Called once, when the records of the batch are stored or have failed. */
  readonly onSettled: (batch: ProducerBatch) => void;
  /** Called instead of `onSettled` when two halves replace the batch. */
  readonly onSplit: (batch: ProducerBatch, halves: readonly ProducerBatch[]) => void;
}

export interface ProducerBatchPlace {
  readonly topic: string;
  readonly partition: number;
  /** Monotonic time in ms of the first record's call. Linger and delivery timeout count from it. */
  readonly createdMs: number;
  /** Rises from batch to batch of a producer; halves of a batch keep its number. */
  readonly serial: number;
}

/**
 * The producer of a batch: with its id and epoch the broker recognises a batch that comes again.
 */
export interface ProducerIdentity {
  readonly id: ProducerId;
  readonly epoch: number;
  /** The epoch is that of a transaction. Only the coordinator gives another. */
  readonly isTransactional?: true;
}

/**
 * Records for one partition, encoded as they will be sent, with their senders' promises. A batch is
 * sealed once and sent as often as needed; only its header changes then.
 */
export class ProducerBatch {
  readonly place: ProducerBatchPlace;
  readonly #context: ProducerBatchContext;
  #writer: ByteWriter;
  readonly #timestamps: number[] = [];
  /** Record promises derive from this one, which is cheaper than separate promises. */
  readonly #settled = Promise.withResolvers<BatchOutcome>();
  /**
   * One callback for all record promises, instead of a closure each. A promise runs its callbacks
   * in the order in which they were added, so the n-th call is for the n-th promise.
   */
  readonly #resolveNext = (outcome: BatchOutcome): RecordMetadata =>
    outcome.metadataOf(this.#promised[this.#resolvedCount++]!);
  /** The indexes of the records that have a promise of their own. */
  readonly #promised: number[] = [];
  /** The indexes of the records whose callers have named the partition. */
  readonly #pinned: number[] = [];
  #resolvedCount = 0;
  #maxTimestamp = -1;
  #keylessCount = 0;
  #sealed: Uint8Array | undefined;
  #isSettled = false;
  /** The values in the header, once there is one. */
  #identity: ProducerIdentity | undefined;
  #hasHeader = false;
  /** Attempts whose bytes may still wait for a socket. */
  #loans = 0;
  /** The sequence of the first record; -1 until one is assigned. */
  baseSequence = -1;
  /** The batch's number among those of its partition that were given a sequence. */
  ordinal = -1;
  /** When it was first sent. */
  sentMs: number | undefined;
  isInFlight = false;
  /** An attempt ended without a response that says it was not stored. */
  mayBeStored = false;
  /** A later batch of the partition was stored before this one. */
  wasOvertaken = false;

  /** @param capacity bytes to begin with; more are taken as records come */
  constructor(place: ProducerBatchPlace, capacity: number, context: ProducerBatchContext) {
    this.place = place;
    this.#context = context;
    this.#writer = new ByteWriter(context.memory.take(Math.max(capacity, BATCH_HEADER_BYTES)));
    this.#writer.reserve(BATCH_HEADER_BYTES);
  }

  get recordCount(): number {
    return this.#timestamps.length;
  }

  /** Bytes written so far, not compressed. */
  get plainBytes(): number {
    return this.#writer.length;
  }

  /** Bytes that will be sent, as far as is known before the batch is sealed. */
  get sizeInBytes(): number {
    return (this.#sealed ?? this.#writer).length;
  }

  get isSealed(): boolean {
    return this.#sealed !== undefined;
  }

  get isSettled(): boolean {
    return this.#isSettled;
  }

  /** Some of its records have a key, and some have none. */
  get hasMixedKeys(): boolean {
    return this.#keylessCount > 0 && this.#keylessCount < this.recordCount;
  }

  /** Some of its records may be here because of their keys. */
  get hasRoutedKeys(): boolean {
    return Math.max(this.#keylessCount, this.#pinned.length) < this.recordCount;
  }

  get hasMixedTimes(): boolean {
    return this.#timestamps.some((timestampMs) => timestampMs !== this.#maxTimestamp);
  }

  /** An upper bound for the bytes that a record adds to `plainBytes`. */
  static boundOf({ key, value, headers }: NewRecord): number {
    let bytes = MAX_RECORD_OVERHEAD_BYTES + (key?.length ?? 0) + (value?.length ?? 0);
    if (headers !== undefined) {
      for (const header of headers) {
        bytes += MAX_HEADER_OVERHEAD_BYTES + header.key.length * 3 + (header.value?.length ?? 0);
      }
    }
    return bytes;
  }

  // Hot path: the record is written at once, and nothing of it is kept but its time.
  append(record: NewRecord): void {
    const count = this.#timestamps.length;
    const timestampDelta = count === 0 ? 0 : record.timestampMs - this.#timestamps[0]!;
    writeRecord(this.#writer, record, { offsetDelta: count, timestampDelta });
    if (record.timestampMs > this.#maxTimestamp) this.#maxTimestamp = record.timestampMs;
    if (record.key === null) this.#keylessCount++;
    this.#timestamps.push(record.timestampMs);
  }

  /** The caller of the record that was appended last has named the partition. */
  pinLast(): void {
    this.#pinned.push(this.#timestamps.length - 1);
  }

  /** A promise for the record that was appended last. */
  promiseOfLast(): Promise<RecordMetadata> {
    this.#promised.push(this.#timestamps.length - 1);
    return this.#settled.promise.then(this.#resolveNext);
  }

  /** One promise for all records. */
  get outcome(): Promise<BatchOutcome> {
    return this.#settled.promise;
  }

  /** For an open batch that may wait for long. Its buffer can be several times what it holds. */
  shrink(): void {
    const wide = this.#writer;
    this.#writer = new ByteWriter(wide.length);
    this.#writer.bytes(wide.toBytes());
    this.#context.memory.give(wide.memory);
  }

  /** Closes the batch and compresses it. */
  seal(): void {
    if (this.#sealed !== undefined) return;
    const plain = this.#writer.toBytes();
    if (this.#context.compression === Codec.none) {
      this.#sealed = plain;
      return;
    }
    const block = compress(this.#context.compression, plain.subarray(BATCH_HEADER_BYTES));
    const bytes = new Uint8Array(BATCH_HEADER_BYTES + block.length);
    bytes.set(block, BATCH_HEADER_BYTES);
    this.#sealed = bytes;
  }

  /**
   * Lends the whole batch. The bytes do not change before `returnBytes`, even if the batch is given
   * up.
   *
   * @param identity undefined for a producer that is not idempotent
   */
  lendBytes(identity: ProducerIdentity | undefined): Uint8Array {
    assert(!this.#isSettled, 'a batch that is settled has no bytes');
    this.seal();
    this.#loans++;
    if (identity === this.#identity && this.#hasHeader) return this.#sealed!;
    if (this.#loans > 1) this.#sealed = this.#sealed!.slice();
    const bytes = this.#sealed!;
    const producer: BatchProducer | undefined =
      identity === undefined ? undefined : { ...identity, baseSequence: this.baseSequence };
    sealBatch(bytes, {
      baseOffset: 0,
      compression: this.#context.compression,
      isTransactional: identity?.isTransactional === true,
      isControl: false,
      recordCount: this.recordCount,
      baseTimestamp: this.#timestamps[0]!,
      maxTimestamp: this.#maxTimestamp,
      producer,
    });
    this.#identity = identity;
    this.#hasHeader = true;
    return bytes;
  }

  /** The socket has taken the result of one `lendBytes`. */
  returnBytes(): void {
    this.#loans--;
  }

  /** @param logAppendTimeMs -1 if the records keep their own times */
  succeed(baseOffset: number, logAppendTimeMs: number): void {
    assert(!this.#isSettled, 'a batch is settled once');
    this.#isSettled = true;
    const { topic, partition } = this.place;
    const timestamps = this.#timestamps;
    this.#settled.resolve({
      metadataOf: (index) => ({
        topic,
        partition,
        offset: baseOffset < 0 ? -1 : baseOffset + index,
        timestampMs: logAppendTimeMs < 0 ? timestamps[index]! : logAppendTimeMs,
      }),
    });
    this.#end();
  }

  fail(error: VarveError): void {
    assert(!this.#isSettled, 'a batch is settled once');
    this.#isSettled = true;
    this.#settled.reject(error);
    this.#end();
  }

  /**
   * Two batches with the halves of the records and of the sequences; this one is done then. Its
   * records keep their promises.
   */
  split(): [first: ProducerBatch, second: ProducerBatch] {
    assert(this.recordCount > 1, 'a batch of one record cannot be split');
    const records = this.#records();
    const middle = this.recordCount >>> 1;
    const first = this.#half(records.slice(0, middle), 0);
    const second = this.#half(records.slice(middle), middle);
    this.#isSettled = true;
    void Promise.allSettled([first.#settled.promise, second.#settled.promise]).then(
      ([one, other]) =>
        this.#settled.resolve({
          metadataOf: (index) =>
            index < middle
              ? settledValue(one).metadataOf(index)
              : settledValue(other).metadataOf(index - middle),
        }),
    );
    this.#context.onSplit(this, [first, second]);
    return [first, second];
  }

  /** Its records go another way, and keep their promises; this batch is done then. */
  handBack(takeBack: TakeBack): void {
    this.#isSettled = true;
    void takeBack(this.#records(), this.place).then((results) =>
      this.#settled.resolve({ metadataOf: (index) => settledValue(results[index]!) }),
    );
    this.#end();
  }

  #records(): BatchedRecord[] {
    // A copy, as an earlier attempt may not have left yet.
    const plain = this.#writer.toBytes().slice();
    sealBatch(plain, {
      baseOffset: 0,
      compression: Codec.none,
      isTransactional: false,
      isControl: false,
      recordCount: this.recordCount,
      baseTimestamp: this.#timestamps[0]!,
      maxTimestamp: this.#maxTimestamp,
      producer: undefined,
    });
    const cursor = new RecordCursor(new BatchView(plain, 0), { maxDecompressedBytes: 0 });
    const pinned = new Set(this.#pinned);
    return this.#timestamps.map((timestampMs, index) => {
      assert(cursor.advance(), 'a batch has as many records as were written');
      const { key, value, headers } = cursor;
      return { record: { key, value, headers, timestampMs }, isPinned: pinned.has(index) };
    });
  }

  #end(): void {
    if (this.#loans === 0) this.#context.memory.give(this.#writer.memory);
    this.#context.onSettled(this);
  }

  #half(records: readonly BatchedRecord[], start: number): ProducerBatch {
    const half = new ProducerBatch(this.place, this.#writer.length >>> 1, this.#context);
    for (const { record, isPinned } of records) {
      half.append(record);
      if (isPinned) half.pinLast();
    }
    half.seal();
    half.mayBeStored = this.mayBeStored;
    half.wasOvertaken = this.wasOvertaken;
    half.ordinal = this.ordinal;
    half.sentMs = this.sentMs;
    if (this.baseSequence >= 0) half.baseSequence = sequenceAfter(this.baseSequence, start);
    return half;
  }
}

function settledValue<Value>(result: PromiseSettledResult<Value>): Value {
  if (result.status === 'rejected') throw result.reason;
  return result.value;
}

/** The sequence `count` steps on; after 2^31-1 comes 0. */
export const sequenceAfter = (sequence: number, count: number): number =>
  (sequence + count) % 0x8000_0000;

/** The identity of the next epoch; `undefined` if there is none and a new id is needed. */
export const nextEpoch = ({ id, epoch }: ProducerIdentity): ProducerIdentity | undefined =>
  epoch < 0x7fff ? { id: producerId(id), epoch: epoch + 1 } : undefined;
