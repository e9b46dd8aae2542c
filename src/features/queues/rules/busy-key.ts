import { crc32c } from '../../../base/codec/crc32c.ts';
import { murmur2 } from '../../../base/codec/murmur2.ts';
import type { Job } from './job-chunks.ts';
import { OffsetQueue } from './offset-queue.ts';

/** 53 bits that stand for a key. Two keys with the same hash only wait for each other. */
export const keyHashOf = (key: Uint8Array): number => crc32c(key) * 2 ** 21 + (murmur2(key) >>> 11);

/** A key whose records must wait for a job, or for the save of its end, with their known offsets. */
export class BusyKey extends OffsetQueue {
  readonly hash: number;
  /** The key's oldest unfinished record. Undefined while only the save is missing. */
  job: Job | undefined;
  /** True after a load, until the log has been searched for its blocked records. */
  isScanning: boolean;
  /** True while its job waits for that search. */
  isParked = false;

  constructor(hash: number, job: Job) {
    super();
    this.hash = hash;
    this.job = job;
    this.isScanning = job.blocksOthers;
  }
}
