import { ByteReader, CorruptError } from '../../../base/codec/reader.ts';
import { ByteWriter } from '../../../base/codec/writer.ts';

/** Under `perKey`, the records without a key take turns as one key with this hash. */
export const KEYLESS = 0;

/** A record that the queue has reached, and that is not finished. */
export interface Job {
  readonly offset: number;
  /** The attempts that have ended without success. */
  failures: number;
  /** The wall time before which no worker gets it, except by its lock; 0 for none. */
  dueMs: number;
  /** How long it was to wait until then; 0 if that is not known. */
  waitMs: number;
  /** Why its last attempt has failed; empty if that is not known. */
  lastError: string;
  /** Set once it is to become a dead letter: its last error. */
  fatalError: string | undefined;
  /** Set if later records of its key wait for it. */
  keyHash: number | undefined;
  /**
   * Whether the log may have such records before the partition's next offset. They are not stored:
   * the job is their cursor.
   */
  blocksOthers: boolean;
  /** With this number its worker can reclaim it from a new leader; 0 if none can. */
  lockId: number;
  /**
   * Set at its start if it counts towards `perKey`, or if an erase marker of its key must wait while
   * it runs, or in a copy until it is finished.
   */
  startedKeyHash: number | undefined;
  /** Whether a worker holds it, or may still reclaim it. This and the rest are not stored. */
  isRunning: boolean;
  /** The stack trace of its last error, or empty. Each save of its chunk would write it again. */
  stack: string;
  /** The timestamp of its record, once it has been read. */
  timestampMs: number;
  /** How many workers in a row were lost while they held it. */
  losses: number;
  /** For a suspect: how many suspects a process may run at a time, this one included. */
  maxSuspects: number;
}

/** A record that an operator has dropped before the queue reached it. */
export interface Drop {
  readonly offset: number;
  /** The leader epoch of the record. After an unclean election the offset may have another one. */
  readonly leaderEpoch: number;
}

/** The unfinished jobs of `CHUNK_OFFSETS` offsets. It is the unit in which they are stored. */
export interface Chunk {
  readonly index: number;
  /** Empty if there is none. */
  readonly jobs: Uint8Array;
}

export interface Details {
  /** Whether the last errors of the jobs are stored. */
  readonly hasErrors: boolean;
  readonly drops: readonly Drop[];
}

/** Any job may be there when a worker dies. One that is there twice may be the cause. */
export const isSuspect = ({ losses }: Job): boolean => losses >= 2;

export const newJob = (offset: number, keyHash: number | undefined): Job => ({
  offset,
  failures: 0,
  dueMs: 0,
  waitMs: 0,
  lastError: '',
  fatalError: undefined,
  keyHash,
  blocksOthers: false,
  lockId: 0,
  startedKeyHash: undefined,
  isRunning: false,
  stack: '',
  timestampMs: 0,
  losses: 0,
  maxSuspects: Number.MAX_SAFE_INTEGER,
});

export const CHUNK_OFFSETS = 256;

export const chunkOf = (offset: number): number => Math.floor(offset / CHUNK_OFFSETS);

const FORMAT = 3;
const Flag = { order: 3, wait: 4, error: 8, sameError: 16, lock: 32, started: 64 } as const;
const NO_JOBS = new Uint8Array(0);
const writer = new ByteWriter();

/**
 * Writes format 3. Releases up to 0.5.0 also stored format 1, and format 2 with the layout of 3.
 *
 *     format int8 = 1, 2 or 3
 *     from format 2: number of drops uvarint, and for each: offset within the chunk uvarint | leader epoch varint
 *     for each job:
 *       offset within the chunk uvarint | failures varint | due time varlong | length of the fatal error varint (-1: none) | its UTF-8 |
 *       flags int8, of which format 1 has only the first two | what they announce, in their order:
 *         1 (2 if it blocks others): key hash int64
 *         4: wait varlong
 *         8: length of the last error uvarint | its UTF-8
 *         16: nothing, as its last error is the one that was written last
 *         32: lock id, minus the one that was written last, varlong
 *         64: key hash of a started job int64
 */
export function encodeJobs(jobs: readonly (Job | undefined)[], details: Details): Uint8Array {
  writer.clear();
  writer.int8(FORMAT);
  writer.uvarint(details.drops.length);
  const emptyLength = writer.length;
  for (const { offset, leaderEpoch } of details.drops) {
    writer.uvarint(offset % CHUNK_OFFSETS);
    writer.varint(leaderEpoch);
  }
  let [error, lockId] = ['', 0];
  for (const job of jobs) {
    if (job === undefined) continue;
    const { offset, failures, dueMs, fatalError, keyHash } = job;
    writer.uvarint(offset % CHUNK_OFFSETS);
    writer.varint(failures);
    writer.varlong(dueMs);
    writer.varint(fatalError === undefined ? -1 : Buffer.byteLength(fatalError));
    if (fatalError !== undefined) writer.utf8(fatalError);
    const flags = flagsOf(job, details, error);
    writer.int8(flags | (keyHash === undefined ? 0 : 1 + Number(job.blocksOthers)));
    if (keyHash !== undefined) writer.int64(keyHash);
    if (flags & Flag.wait) writer.varlong(job.waitMs);
    if (flags & Flag.error) {
      error = job.lastError;
      writer.uvarint(Buffer.byteLength(error));
      writer.utf8(error);
    }
    if (flags & Flag.lock) {
      writer.varlong(job.lockId - lockId);
      lockId = job.lockId;
    }
    if (flags & Flag.started) writer.int64(job.startedKeyHash!);
  }
  return writer.length === emptyLength ? NO_JOBS : writer.toBytes().slice();
}

function flagsOf(job: Job, { hasErrors }: Details, errorBefore: string): number {
  let flags = job.waitMs > 0 ? Flag.wait : 0;
  if (hasErrors && job.lastError !== '')
    flags |= job.lastError === errorBefore ? Flag.sameError : Flag.error;
  if (job.lockId > 0) flags |= Flag.lock;
  if (job.startedKeyHash !== undefined) flags |= Flag.started;
  return flags;
}

/** @throws CorruptError here and below */
export const decodeJobs = (chunk: Chunk): Job[] => decodeChunk(chunk).jobs;

export function decodeChunk({ index, jobs: bytes }: Chunk): { jobs: Job[]; drops: Drop[] } {
  const jobs: Job[] = [];
  const drops: Drop[] = [];
  if (bytes.length === 0) return { jobs, drops };
  const reader = new ByteReader(bytes);
  const format = reader.int8();
  if (format < 1 || format > FORMAT)
    throw new CorruptError(
      `the jobs of a queue have format ${format}, which a newer version has written`,
    );
  const readOffset = (): number => {
    const at = reader.uvarint();
    if (at >= CHUNK_OFFSETS) throw new CorruptError(`a chunk of a queue has a job at ${at}`);
    return index * CHUNK_OFFSETS + at;
  };
  for (let left = format === 1 ? 0 : reader.uvarint(); left > 0; left--)
    drops.push({ offset: readOffset(), leaderEpoch: reader.varint() });
  let [error, lockId] = ['', 0];
  while (reader.remaining > 0) {
    const job = newJob(readOffset(), undefined);
    job.failures = reader.varint();
    job.dueMs = reader.varlong();
    const length = reader.varint();
    if (length >= 0) job.fatalError = reader.utf8(length);
    const flags = reader.int8();
    const order = flags & Flag.order;
    if (flags < 0 || order > 2 || (format === 1 && flags !== order))
      throw new CorruptError(`a job of a queue has the flags ${flags}`);
    if (order > 0) job.keyHash = reader.int64();
    job.blocksOthers = order === 2;
    if (flags & Flag.wait) job.waitMs = reader.varlong();
    if (flags & Flag.error) error = reader.utf8(reader.uvarint());
    if (flags & (Flag.error | Flag.sameError)) job.lastError = error;
    if (flags & Flag.lock) job.lockId = lockId += reader.varlong();
    if (flags & Flag.started) job.startedKeyHash = reader.int64();
    jobs.push(job);
  }
  return { jobs, drops };
}
