import { ApiError, Errors } from '../../../base/model/errors.ts';
import type { Offset } from '../../../base/model/ids.ts';
import { MAX_HEADERS } from '../../../base/rpc/api/message-limits.ts';
import type { PlainRecord } from '../../../base/rpc/generated/varve/v1/log.codec.ts';
import type { ReadGates } from '../../../core/log/read/read-gates.ts';
import { redriveTopicOf } from '../../../core/metadata/queues.ts';
import type { BatchView } from '../../../core/records/batch-view.ts';
import { isEraseMarker } from '../../../core/records/erase-marker.ts';
import type { RecordCursor } from '../../../core/records/record-cursor.ts';
import type { Partition, ReadOptions } from '../../../core/replication/partition.ts';
import { revived, type SentRecord } from '../rules/dead-letters.ts';
import type { Job } from '../rules/job-chunks.ts';
import type { Origin } from '../rules/origin.ts';
import { originAt, RecordWalk } from './record-walk.ts';

const ONE_BATCH: ReadOptions = { purpose: 'point', maxBytes: 1, isolation: 'read_committed' };
const NEXT_JOBS: ReadOptions = { ...ONE_BATCH, purpose: 'nearby', maxBytes: 64 * 1024 };
/** A read of scattered jobs ends after this much of their records, or of the log. */
const MAX_FOUND_BYTES = 1024 * 1024;
const MAX_SCANNED_BYTES = 4 * 1024 * 1024;
const MAX_TIMESTAMP_READS = 16;

/** A job with its record. */
export interface Offer extends SentRecord {
  readonly job: Job;
  /** The record lacks its headers if there are more than `MAX_HEADERS`. */
  readonly headerCount: number;
  /** Set if the record is a dead letter, or a redriven one. */
  readonly origin: Origin | undefined;
  /** Whether it is an erase marker in its store. */
  readonly isMarker: boolean;
}

/** New jobs without a key hash whose records follow each other in a batch, and are not decoded. */
export interface Run {
  readonly jobs: readonly Job[];
  readonly batch: BatchView;
  readonly records: Uint8Array;
}

export interface FoundJobs {
  readonly offers: Offer[];
  /** The log no longer has their records. */
  readonly gone: Job[];
  /** The read has ended before them. */
  readonly unread: Job[];
}

/** Reads the records of one partition for one queue. Its methods throw `ApiError`. */
export class JobRecords {
  readonly #partition: Partition;
  readonly #reads: ReadGates | undefined;
  /** Whether it is the partition through which dead letters return. */
  readonly isRedrive: boolean;

  /**
   * @param reads shared by the queues of a node, as the size of a read is known only afterwards. The
   * log's own gate covers only each read from disk, and so does not limit what a search collects.
   */
  constructor(queue: string, partition: Partition, reads?: ReadGates) {
    this.#partition = partition;
    this.#reads = reads;
    this.isRedrive = partition.topicPartition.topic === redriveTopicOf(queue);
  }

  walk(from: number, options: ReadOptions = NEXT_JOBS): Promise<RecordWalk> {
    return this.#gated(from, () => this.#walk(from, options));
  }

  /**
   * For an offset that the queue has passed. Without this check a read that has ended early would
   * pass for a deleted record.
   */
  walkCommitted(from: number): Promise<RecordWalk> {
    return this.#gated(from, () => this.#walkCommitted(from));
  }

  /**
   * The timestamp of the first record from an offset on, unless very many markers and aborted
   * batches come before it.
   */
  async timestampAt(from: number): Promise<number | undefined> {
    for (let at = from, reads = 0; reads < MAX_TIMESTAMP_READS; reads++) {
      const walk = await this.walk(at, reads === 0 ? ONE_BATCH : NEXT_JOBS);
      const cursor = walk.seek(at);
      if (cursor !== undefined || walk.nextOffset <= at) return cursor?.timestamp;
      at = walk.nextOffset;
    }
    return undefined;
  }

  isMarker(cursor: RecordCursor): boolean {
    return this.#partition.log.config.keyIndex === 'events' && isEraseMarker(cursor);
  }

  /** The record at which the cursor stands, as views of its batch unless `take` copies them. */
  offerOf(
    job: Job,
    cursor: RecordCursor,
    take: (bytes: Uint8Array | null) => Uint8Array | undefined = viewOf,
  ): Offer {
    const { headerCount } = cursor;
    const headers = headerCount > MAX_HEADERS ? [] : cursor.headers;
    const { topic, partition } = this.#partition.topicPartition;
    const record: PlainRecord = {
      key: take(cursor.key),
      value: take(cursor.value),
      headers: headers.map(({ key, value }) => ({ key, value: take(value) })),
      timestampMs: cursor.timestamp,
      offset: cursor.offset,
    };
    job.timestampMs = record.timestampMs;
    const isCopy = this.isRedrive || this.#partition.log.config.hasDeadLetters;
    const origin = isCopy ? originAt(cursor) : undefined;
    const offer = {
      job,
      headerCount,
      topic,
      partition,
      record,
      origin,
      isMarker: this.isMarker(cursor),
    };
    return this.isRedrive ? { ...offer, ...revived(offer) } : offer;
  }

  /** Reads the records of jobs, the lowest offset first. It decides on one job at least. */
  find(wanted: readonly Job[]): Promise<FoundJobs> {
    const jobs = wanted.toSorted((a, b) => a.offset - b.offset);
    return this.#gated(jobs[0]?.offset, () => this.#find(jobs));
  }

  #gated<T>(from: number | undefined, read: () => Promise<T>): Promise<T> {
    if (from === undefined || this.#reads === undefined) return read();
    return this.#reads[this.#partition.log.isEvicted(from) ? 'bucket' : 'disk'].run(read);
  }

  async #walk(from: number, options: ReadOptions): Promise<RecordWalk> {
    // Nobody releases the read, as the records are views of its memory.
    const read = await this.#partition.read(from as Offset, options);
    if (read.ok) return new RecordWalk(read.batches, read.bytes, read.nextOffset);
    const { logStartOffset } = this.#partition.log;
    if (from < logStartOffset) return new RecordWalk([], 0, logStartOffset);
    // The operator needs the offset to drop a job whose object is lost.
    const place = read.error === Errors.KAFKA_STORAGE_ERROR ? `offset ${from}: ` : '';
    throw new ApiError(read.error, place + read.detail);
  }

  async #walkCommitted(from: number): Promise<RecordWalk> {
    const walk = await this.#walk(from, NEXT_JOBS);
    if (walk.nextOffset > from) return walk;
    throw new ApiError(Errors.OFFSET_NOT_AVAILABLE, `offset ${from} is not committed`);
  }

  async #find(jobs: readonly Job[]): Promise<FoundJobs> {
    const offers: Offer[] = [];
    const gone: Job[] = [];
    let walk: RecordWalk | undefined;
    let [foundBytes, scannedBytes] = [0, 0];
    for (const job of jobs) {
      if (foundBytes >= MAX_FOUND_BYTES) break;
      if (walk === undefined || job.offset >= walk.nextOffset) {
        if (scannedBytes >= MAX_SCANNED_BYTES) break;
        // Its last batch may be large, and other reads run meanwhile.
        walk = undefined;
        walk = await this.#walkCommitted(job.offset);
        scannedBytes += walk.bytes;
      }
      const cursor = walk.seek(job.offset);
      if (cursor?.offset !== job.offset) {
        gone.push(job);
        continue;
      }
      // The offer may wait, and a view would keep its whole batch in memory.
      const offer = this.offerOf(job, cursor, copyOf);
      offers.push(offer);
      foundBytes += bytesOf(offer.record) + Buffer.byteLength(job.stack);
    }
    return { offers, gone, unread: jobs.slice(offers.length + gone.length) };
  }
}

const viewOf = (bytes: Uint8Array | null): Uint8Array | undefined => bytes ?? undefined;
const copyOf = (bytes: Uint8Array | null): Uint8Array | undefined => bytes?.slice();

/** About the size of a record in a message. */
export function bytesOf({ key, value, headers }: PlainRecord): number {
  let bytes = 64 + (key?.length ?? 0) + (value?.length ?? 0);
  for (const header of headers) bytes += 8 + header.key.length + (header.value?.length ?? 0);
  return bytes;
}
