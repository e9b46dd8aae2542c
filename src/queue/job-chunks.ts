import { ByteReader, CorruptError } from '../codec/reader.ts';
import { ByteWriter } from '../codec/writer.ts';

/** A record whose turn has come, and that is not finished. */
export interface Job {
  readonly offset: number;
  /** The attempts that have ended without success. */
  failures: number;
  /** The wall time before which no worker gets it; 0 for none. */
  dueMs: number;
  /** Set once it is to become a dead letter: its last error. */
  fatalError: string | undefined;
  /** Set if later records of its key wait for it. */
  keyHash: number | undefined;
  /**
   * Whether the log may have such records before the partition's next offset. They are not stored:
   * the job is their cursor.
   */
  blocksOthers: boolean;
  /** That of its record, once it has been read. This is not stored. */
  timestampMs: number;
  /** How many workers in a row were lost while they held it. This is not stored. */
  losses: number;
}

/** The unfinished jobs of `CHUNK_OFFSETS` offsets. It is the unit in which they are stored. */
export interface Chunk {
  readonly index: number;
  /** Empty if there is none. */
  readonly jobs: Uint8Array;
}

/** Any job may be there when a worker dies. One that is there twice may be the cause. */
export const isSuspect = ({ losses }: Job): boolean => losses >= 2;

export const newJob = (offset: number, keyHash: number | undefined): Job => ({
  offset,
  failures: 0,
  dueMs: 0,
  fatalError: undefined,
  keyHash,
  blocksOthers: false,
  timestampMs: 0,
  losses: 0,
});

export const CHUNK_OFFSETS = 256;

const FORMAT = 1;
const NO_JOBS = new Uint8Array(0);
const writer = new ByteWriter();

/**
 *     format int8 = 1, and for each job:
 *     offset within the chunk uvarint | failures varint | due time varlong | length of the fatal error varint (-1: none) | its UTF-8 |
 *     0 int8, or 1 int8 (2 if it blocks others) and key hash int64
 */
export function encodeJobs(jobs: readonly (Job | undefined)[]): Uint8Array {
  writer.clear();
  writer.int8(FORMAT);
  for (const job of jobs) {
    if (job === undefined) continue;
    const { offset, failures, dueMs, fatalError, keyHash } = job;
    writer.uvarint(offset % CHUNK_OFFSETS);
    writer.varint(failures);
    writer.varlong(dueMs);
    writer.varint(fatalError === undefined ? -1 : Buffer.byteLength(fatalError));
    if (fatalError !== undefined) writer.utf8(fatalError);
    writer.int8(keyHash === undefined ? 0 : 1 + Number(job.blocksOthers));
    if (keyHash !== undefined) writer.int64(keyHash);
  }
  return writer.length === 1 ? NO_JOBS : writer.toBytes().slice();
}

/** @throws CorruptError */
export function decodeJobs({ index, jobs: bytes }: Chunk): Job[] {
  const jobs: Job[] = [];
  if (bytes.length === 0) return jobs;
  const reader = new ByteReader(bytes);
  const format = reader.int8();
  if (format !== FORMAT)
    throw new CorruptError(
      `the jobs of a queue have format ${format}, which a newer version has written`,
    );
  while (reader.remaining > 0) {
    const at = reader.uvarint();
    if (at >= CHUNK_OFFSETS) throw new CorruptError(`a chunk of a queue has a job at ${at}`);
    const failures = reader.varint();
    const dueMs = reader.varlong();
    const length = reader.varint();
    const fatalError = length < 0 ? undefined : reader.utf8(length);
    const order = reader.int8();
    if (order < 0 || order > 2) throw new CorruptError(`a job of a queue has the flag ${order}`);
    const job = newJob(index * CHUNK_OFFSETS + at, order === 0 ? undefined : reader.int64());
    jobs.push(Object.assign(job, { failures, dueMs, fatalError, blocksOthers: order === 2 }));
  }
  return jobs;
}
