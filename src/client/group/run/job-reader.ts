import type { ConsumerRecord } from '../../api/records.ts';
import type { AnyRecord } from '../../client-env.ts';
import { type BatchSource, RecordPuller } from '../../consumer/consumer-pullers.ts';
import type { FetchBuffer } from '../../consumer/fetch-buffer.ts';
import { type RecordDecoder, Unreadable } from '../../consumer/record-decoder.ts';
import { withOrigin } from '../../record-origin.ts';
import type { HeldPartition } from '../held-partition.ts';
import type { JobQueue } from './job-queue.ts';
import type { Job, PartitionJobs } from './partition-jobs.ts';
import type { RunSettings } from './run-options.ts';

export interface JobReaderDeps {
  readonly source: BatchSource;
  readonly buffer: FetchBuffer;
  readonly decoder: RecordDecoder<unknown, unknown>;
  readonly queue: JobQueue;
}

const NO_BUFFER = new ArrayBuffer(0);

/**
 * Turns fetched records into jobs. Asynchronous deserializers run side by side, but a partition's
 * jobs are admitted in order. So keys keep their order, and no record passes an unreadable one.
 */
export class JobReader {
  readonly #settings: RunSettings;
  readonly #deps: JobReaderDeps;
  readonly #records: RecordPuller<Uint8Array, Uint8Array>;
  #last: PartitionJobs | undefined;

  constructor(settings: RunSettings, deps: JobReaderDeps) {
    this.#settings = settings;
    this.#deps = deps;
    this.#records = new RecordPuller(deps.source, deps.decoder.forBytes());
  }

  /** Reads one record. False if no partition both wants and has one. */
  read(): boolean {
    if (this.#deps.queue.isFull) return false;
    if (this.#last?.held.isBlocked) this.#records.endTurn();
    let record: ConsumerRecord | undefined;
    try {
      // Only a deserializer makes a puller asynchronous.
      record = this.#records.pull() as ConsumerRecord | undefined;
      if (record === undefined) return false;
    } catch (error) {
      this.#records.dropBatch();
      this.#currentJobs().failure = { error };
    }
    const jobs = this.#currentJobs();
    if (record !== undefined) this.#add(jobs, record);
    this.#deps.queue.update(jobs);
    return true;
  }

  #currentJobs(): PartitionJobs {
    const { buffer, queue } = this.#deps;
    const held = buffer.currentReader as HeldPartition;
    if (this.#last?.held !== held) this.#last = queue.of(held);
    // The fetcher moves back by itself if the log has lost records.
    if (this.#last.isRecalled) queue.review();
    return this.#last;
  }

  #add(jobs: PartitionJobs, record: ConsumerRecord): void {
    const { queue, decoder } = this.#deps;
    const job = queue.add(jobs, record.offset, sizeOf(record), bufferOf(record));
    const bytes = job.isView ? record : copyOf(record);
    if (this.#settings.onError !== undefined) job.source = withOwnFields(bytes);
    const decoded = decoder.decodeRecord(bytes, job);
    if (decoded instanceof Promise || decoded instanceof Unreadable || jobs.decoding.size > 0)
      void this.#admitLater(job, decoded);
    else {
      job.record = decoded;
      queue.admit(job, this.#keyOf(decoded));
    }
  }

  async #admitLater(job: Job, decoded: Job['record'] | Promise<Job['record']>): Promise<void> {
    this.#deps.queue.beginDecode(job);
    // It rejects only if the member's signal aborts, which ends `run`.
    job.record = await Promise.resolve(decoded).catch(() => undefined);
    this.#deps.queue.endDecode();
    if (job.isWanted) this.#admitDecoded(job.partition);
    this.#deps.buffer.wake();
  }

  #admitDecoded(jobs: PartitionJobs): void {
    const { queue } = this.#deps;
    for (let job = jobs.decoding.peek(); job?.record !== undefined; job = jobs.decoding.peek()) {
      const { record } = job;
      if (record instanceof Unreadable) void this.#leaveOut(job, record);
      else queue.admit(jobs.decoding.shift()!, this.#keyOf(record));
    }
    queue.update(jobs);
  }

  /** Does what `onUnreadable` says. The partition's later records wait for that. */
  async #leaveOut(job: Job, { record, error }: Unreadable): Promise<void> {
    const { queue, decoder, buffer } = this.#deps;
    const { onUnreadable } = decoder;
    const jobs = job.partition;
    job.record = undefined;
    try {
      if (onUnreadable === 'fail') throw error;
      await (onUnreadable === 'skip' ? undefined : onUnreadable(record, error));
      // Meanwhile the member may have taken the record back.
      if (!job.isWanted) return;
      jobs.held.leaveOut(job.offset);
      queue.remove(jobs.decoding.shift()!);
      this.#admitDecoded(jobs);
    } catch (thrown) {
      if (!job.isWanted) return;
      // These records stay unfinished, and come again in the next loop.
      jobs.failure = { error: thrown };
      while (jobs.decoding.size > 0) queue.remove(jobs.decoding.shift()!);
    }
    buffer.wake();
  }

  #keyOf({ key }: AnyRecord): string | undefined {
    const { order } = this.#settings;
    if (order === 'partition') return '';
    return order === 'none' || key === null ? undefined : textOf(key);
  }
}

/** Equal keys get equal texts. Decoded keys count, as one key may have two encodings. */
function textOf(key: unknown): string {
  if (typeof key !== 'object') return String(key);
  if (key instanceof Uint8Array)
    return Buffer.from(key.buffer, key.byteOffset, key.length).toString('latin1');
  try {
    return JSON.stringify(key, (_, part) => (typeof part === 'bigint' ? `${part}` : part)) ?? '';
  } catch {
    // Keys that cannot be compared, such as circular ones, all count as one.
    return '';
  }
}

function sizeOf({ key, value, headers }: ConsumerRecord): number {
  let bytes = (key?.length ?? 0) + (value?.length ?? 0);
  for (const header of headers) bytes += header.key.length + (header.value?.length ?? 0);
  return bytes;
}

const bufferOf = ({ key, value, headers }: ConsumerRecord): ArrayBufferLike =>
  (value ?? key ?? headers.find((header) => header.value !== null)?.value)?.buffer ?? NO_BUFFER;

/** `slice` of a `Buffer` gives a view, and `Buffer.from` would keep a whole pool in memory. */
const cloned = (bytes: Uint8Array | null): Uint8Array | null =>
  bytes && Uint8Array.prototype.slice.call(bytes);

const copyOf = (record: ConsumerRecord): ConsumerRecord => ({
  ...record,
  key: cloned(record.key),
  value: cloned(record.value),
  headers: withOrigin(
    record.headers.map(({ key, value }) => ({ key, value: cloned(value) })),
    record.partition,
  ),
});

/** It shares only the bytes. */
const withOwnFields = (record: ConsumerRecord): ConsumerRecord => ({
  ...record,
  headers: withOrigin(
    record.headers.map((header) => ({ ...header })),
    record.partition,
  ),
});

/** The record of a job as it is stored, whatever a handler has done to it. Rejects if it is unreadable now. */
export async function readAgain(job: Job, decoder: JobReaderDeps['decoder']): Promise<AnyRecord> {
  const decoded = await decoder.decodeRecord(withOwnFields(job.source!), job);
  if (decoded instanceof Unreadable) throw decoded.error;
  jobsOfRecords.set(decoded, job);
  return decoded;
}

const jobsOfRecords = new WeakMap<AnyRecord, Job>();

/** The job of a record that `readAgain` has returned. */
export const jobOf = (record: AnyRecord): Job => jobsOfRecords.get(record)!;
