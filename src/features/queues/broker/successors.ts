import { ApiError } from '../../../base/model/errors.ts';
import type { Log } from '../../../core/log/log.ts';
import { type Job, newJob } from '../rules/job-chunks.ts';
import { bytesOf, type Offer } from './job-records.ts';
import type { ReaderParts } from './reader-parts.ts';

const MAX_COUNT = 1_000;
/** One read may add as much again. */
const MAX_BYTES = 512 * 1024;

interface Source extends Pick<ReaderParts, 'jobs' | 'records' | 'gate'> {
  readonly log: Log;
}

/**
 * Under `perKey`, the records that follow the cursors of their keys, and are no jobs yet. Without
 * them each job of a key would cost a read and a turn. They may wait for days, so it gives none
 * that the log may have lost meanwhile.
 */
export class Successors {
  bytes = 0;
  readonly #source: Source;
  readonly #offers = new Map<number, Offer>();

  constructor(source: Source) {
    this.#source = source;
  }

  get size(): number {
    return this.#offers.size;
  }

  /** Reads behind these jobs. All busy keys get the same share. */
  async read(cursors: readonly Job[]): Promise<void> {
    const { log, jobs, records } = this.#source;
    const share = Math.floor((MAX_COUNT - this.size) / Math.max(1, jobs.busyKeyCount));
    if (share < 2 || this.bytes >= MAX_BYTES) return;
    const offsets = cursors
      .filter(({ offset }) => this.#isIntact(offset) && !log.isEvicted(offset))
      .flatMap((job) => jobs.blockedBy(job, share))
      .filter((offset) => !this.#offers.has(offset));
    try {
      const { offers } = await records.find(offsets.map((offset) => newJob(offset, undefined)));
      for (const offer of offers) {
        this.#offers.set(offer.job.offset, offer);
        this.bytes += bytesOf(offer.record);
      }
    } catch (error) {
      // The jobs before an unreadable record must still run. The reader reports it when it gets there.
      if (!(error instanceof ApiError)) throw error;
    }
  }

  has({ offset }: Job): boolean {
    if (!this.#offers.has(offset)) return false;
    if (!this.#isIntact(offset)) this.clear();
    return this.size > 0;
  }

  /** Ask `has` first. */
  take(job: Job): Offer {
    const offer = this.#offers.get(job.offset)!;
    this.#offers.delete(job.offset);
    this.bytes -= bytesOf(offer.record);
    job.timestampMs = offer.record.timestampMs;
    return { ...offer, job };
  }

  clear(): void {
    if (this.size > 0) this.#offers.clear();
    this.bytes = 0;
  }

  /** Whether no erasure, deletion or compaction can have reached the record. */
  #isIntact(offset: number): boolean {
    const { log, gate } = this.#source;
    const { logStartOffset, compactedTo, compactingTo, formerlyCompactedTo } = log;
    const from = Math.max(logStartOffset, compactedTo, compactingTo, formerlyCompactedTo);
    return !gate.applies && offset >= from;
  }
}
