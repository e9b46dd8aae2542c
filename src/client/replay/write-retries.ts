import { type Backoff, backoffMs } from '../../base/env/backoff.ts';
import type { Random } from '../../base/env/ports.ts';
import { partitionName } from '../../base/model/ids.ts';
import type { AnyRecord } from '../client-env.ts';
import type { ClientLogger } from '../warnings.ts';

/** One write gets more only if they are a single append. */
const MAX_RECORDS = 1_000;
/** The limit doubles after this many commits. It takes more if twice their time nears the timeout. */
const COMMITS_TO_GROW = { quick: 4, slow: 32 };
const BACKOFF: Backoff = { firstMs: 100, maxMs: 2_000 };
const WARN_AGAIN_MS = 60_000;

/** The records of one transaction. */
export interface Batch {
  readonly records: readonly AnyRecord[];
  /** False for a single append or record, and for none. */
  readonly isDivisible: boolean;
}

export const NO_RECORDS: Batch = { records: [], isDivisible: false };

/** A transaction has failed, and the writer resumes from the stored checkpoint. */
export class Retry extends Error {
  readonly logFields: { readonly err: unknown; readonly writing?: string };

  constructor(err: unknown, batch: Batch) {
    super('a transaction has failed', { cause: err });
    this.logFields = { err, ...(batch.records.length > 0 && { writing: describeBatch(batch) }) };
  }
}

/**
 * Decides what follows a failed transaction of a database projection. Pure.
 *
 * Each failure halves the batch, and the writer resumes from the stored checkpoint. That finds both
 * the size that the database can take in time, and the one append that it refuses.
 */
export class WriteRetries {
  readonly #timeoutMs: number;
  #maxRecords = MAX_RECORDS;
  #commits = 0;
  #retries = 0;
  #warnedMs = Number.NEGATIVE_INFINITY;
  /** The indivisible batches that have failed since the last commit. */
  readonly #suspects = new Set<string>();

  /** @param timeoutMs after this long, the database may end a transaction */
  constructor(timeoutMs: number) {
    this.#timeoutMs = timeoutMs;
  }

  /** The limit for the next batch. */
  get maxRecords(): number {
    return this.#maxRecords;
  }

  committed(tookMs: number): void {
    this.#retries = 0;
    this.#warnedMs = Number.NEGATIVE_INFINITY;
    this.#suspects.clear();
    if (++this.#commits < COMMITS_TO_GROW[4 * tookMs < this.#timeoutMs ? 'quick' : 'slow']) return;
    this.#commits = 0;
    this.#maxRecords = Math.min(MAX_RECORDS, 2 * this.#maxRecords);
  }

  /** True to retry, and false if the failure is permanent. */
  failed(batch: Batch, tookMs: number, isTransient: boolean): boolean {
    const { records, isDivisible } = batch;
    if (records.length > 0) {
      const inTime = records.length * Math.min(1, this.#timeoutMs / Math.max(1, tookMs));
      this.#maxRecords = Math.min(this.#maxRecords, Math.ceil(inTime / 2));
      this.#commits = 0;
    }
    // Halving is progress, so the backoff does not grow during the search.
    if (isDivisible && !isTransient) this.#retries = 0;
    if (isTransient || isDivisible || tookMs >= this.#timeoutMs) return true;
    // An unknown database's deadlock looks like a bug of `write`, but does not come again.
    const suspect = describeBatch(batch);
    if (this.#suspects.has(suspect)) return false;
    this.#suspects.add(suspect);
    return true;
  }

  nextBackoffMs(random: Random): number {
    return backoffMs(BACKOFF, this.#retries++, random);
  }

  /** True for the first failure after a commit, and then once a minute. */
  shouldWarn(nowMs: number): boolean {
    if (nowMs - this.#warnedMs <= WARN_AGAIN_MS) return false;
    this.#warnedMs = nowMs;
    return true;
  }
}

/** It has no key, as logs are out of an erasure's reach. */
function describeBatch({ records, isDivisible }: Batch): string {
  const [first] = records;
  if (first === undefined) return 'no records';
  const place = `offset ${first.offset} of ${partitionName(first)}`;
  if (isDivisible) return `${records.length} records, the first at ${place}`;
  return `the ${records.length === 1 ? 'event' : `append of ${records.length} events`} at ${place}`;
}

/** Names the records that end a projection. The error is not wrapped, as programs compare it. */
export function reportRefusal(err: unknown, batch: Batch, logger: ClientLogger): void {
  if (batch.records.length === 0) return;
  const advice = 'fix `write`, or skip events with `onRefused`';
  logger.warn({ err }, `the projection cannot write ${describeBatch(batch)}, and ends; ${advice}`);
  const { topic, partition, offset } = batch.records[0]!;
  if (!batch.isDivisible && Object(err).record === undefined)
    Reflect.set(Object(err), 'record', { topic, partition, offset });
}
