import type { Timers } from '../../base/env/ports.ts';
import type { Record } from '../../base/rpc/generated/varve/records/v1/records.ts';
import type { ConsumerRecord } from '../../client/api/records.ts';
import { type BatchSource, RecordPuller } from '../../client/consumer/consumer-pullers.ts';
import type { Fetcher } from '../../client/consumer/fetcher.ts';
import { decompressedBytesOf, type FetchedBatch } from '../../client/consumer/lane.ts';
import type { Failure } from '../../client/consumer/pull-iterator.ts';
import { RecordDecoder } from '../../client/consumer/record-decoder.ts';
import { MAX_DECOMPRESSED_BYTES } from '../../core/records/record-times.ts';
import { FetchQueue, type FirstFetch } from './fetch-queue.ts';
import type { NeedsPermit, ResponsePermit } from './response-permit.ts';

export const USUAL_LIMIT = 500;
/** A response ends with the record that passes this size. gRPC's clients take 4 MiB by default. */
export const RESPONSE_BYTES: number = 1024 * 1024;
const NO_HEADERS: Record['headers'] = [];

/**
 * The largest record that may follow so many bytes in a response. A larger one might not fit
 * into those 4 MiB, so it begins the next.
 */
export const largestAfter = (bytes: number): number =>
  bytes === 0 ? Number.POSITIVE_INFINITY : 2 * RESPONSE_BYTES;

/** At least what a record takes in a response. */
export function sizeOf({ topic, key, value, headers }: Record): number {
  let bytes = 64 + topic.length + (key?.length ?? 0) + (value?.length ?? 0);
  for (const header of headers) bytes += 16 + 3 * header.key.length + (header.value?.length ?? 0);
  return bytes;
}

/**
 * The fetched records of a `Read` or `Consume` session, from which it makes responses. Leaders send
 * whole batches, so a small `limit` leaves some for later calls. The node may evict those.
 */
export class RecordCache {
  /** The `control` of the fetcher, which must exist before the fetcher does. */
  readonly queue: FetchQueue;
  #fetcher!: Fetcher;
  #source!: BatchSource;
  #puller: RecordPuller<Uint8Array, Uint8Array> | undefined;
  readonly #decoder = RecordDecoder.ofViews(MAX_DECOMPRESSED_BYTES);
  #failure: Failure | undefined;
  /** The permit of the call that takes records. */
  #permit: ResponsePermit | undefined;
  /** The next batch, while it waits for a permit. */
  #next: FetchedBatch | undefined;
  /** The memory that the last response and the rest of its batch keep. */
  #responseBytes = 0;
  /** The batch that is being read, after those that have ended within the last response. */
  #opened: FetchedBatch[] = [];

  /** Call `attach` before any other use. */
  constructor(timers: Timers, onRecords: () => void, first: FirstFetch) {
    this.queue = new FetchQueue(timers, () => this.#fetcher, onRecords, first);
  }

  /** @param source gives the batches of `fetcher` */
  attach(fetcher: Fetcher, source: BatchSource): void {
    this.#fetcher = fetcher;
    this.#source = source;
  }

  get heldBytes(): number {
    const { buffer } = this.#fetcher;
    return buffer.bytes + (this.#next?.batch.sizeInBytes ?? 0) + this.#responseBytes;
  }

  /** The next records, or none until `changed`. An error is thrown after the records before it. */
  take(limit: number, permit: ResponsePermit): Record[] | NeedsPermit {
    const { queue } = this;
    // Small writes may keep the cache from ever being empty, so a request does not wait for that.
    const needs = queue.isConsumed ? queue.requestNext(permit, limit) : undefined;
    if (needs !== undefined || queue.response !== undefined) return needs ?? [];
    this.#permit = permit;
    const records = this.#pull(limit);
    this.#permit = undefined;
    if (records.length > 0) return records;
    if (this.#next !== undefined) return { neededBytes: responseBytesOf(this.#next) };
    return queue.requestNext(permit, limit) ?? [];
  }

  changed(): Promise<unknown> {
    return this.queue.response ?? this.#source.wait();
  }

  /** Evicts all records. The next `take` fetches those again that it has not handed out. */
  drop(): void {
    const { readers } = this.#fetcher.buffer;
    if (readers.values().some(({ position, fetchOffset }) => position < fetchOffset))
      this.queue.expectRefetch();
    this.queue.suspend(readers);
    this.#puller = undefined;
    this.#next = undefined;
    this.#opened = [];
    this.#responseBytes = 0;
  }

  #begin(): RecordPuller<Uint8Array, Uint8Array> {
    // A visit takes a whole batch here, as a permit covers only one.
    const source = { ...this.#source, putBack: undefined, take: () => this.#takeBatch() };
    return new RecordPuller(source, this.#decoder);
  }

  #takeBatch(): FetchedBatch | undefined {
    const kept = this.#next;
    this.#next = undefined;
    // A member may have lost the partition while the batch waited.
    const next = kept && kept.generation === kept.reader.generation ? kept : this.#source.take();
    if (next === undefined) return undefined;
    this.queue.learnSize(next);
    if (!this.#permit!.tryTake(responseBytesOf(next))) {
      this.#next = next;
      return undefined;
    }
    this.#opened.push(next);
    return next;
  }

  #pull(limit: number): Record[] {
    this.#puller ??= this.#begin();
    this.#opened = this.#opened.slice(-1);
    const records: Record[] = [];
    let bytes = 0;
    try {
      while (records.length < limit && bytes < RESPONSE_BYTES && this.#failure === undefined) {
        const pulled = this.#puller.pull(largestAfter(bytes));
        if (pulled === undefined) break;
        // Only a schema makes a puller asynchronous.
        const record = recordOf(pulled as ConsumerRecord);
        records.push(record);
        bytes += sizeOf(record);
      }
    } catch (error) {
      this.#failure = { error };
    }
    const last = records.at(-1);
    if (last === undefined && this.#failure !== undefined) throw this.#failure.error;
    if (last === undefined) this.#opened = [];
    const unpackedBytes = this.#opened.reduce((sum, each) => sum + decompressedBytesOf(each), 0);
    const viewedBytes = (last?.value ?? last?.key)?.buffer.byteLength ?? 0;
    this.#responseBytes = bytes + (unpackedBytes || viewedBytes);
    this.#permit!.grow(unpackedBytes);
    return records;
  }
}

/** Nothing tells how large a compressed batch will be, so its permit grows afterwards. */
const responseBytesOf = ({ batch }: FetchedBatch): number =>
  batch.compression === 0 ? batch.sizeInBytes : RESPONSE_BYTES;

const recordOf = ({
  key,
  value,
  headers,
  timestampMs,
  offset,
  topic,
  partition,
}: ConsumerRecord): Record => ({
  key: key ?? undefined,
  value: value ?? undefined,
  headers:
    headers.length === 0
      ? NO_HEADERS
      : headers.map((header) => ({ key: header.key, value: header.value ?? undefined })),
  timestampMs,
  offset,
  topic,
  partition,
  attempt: 0,
  jobId: 0,
});
