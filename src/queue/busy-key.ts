import { crc32c } from '../codec/crc32c.ts';
import { murmur2 } from '../codec/murmur2.ts';
import type { Job } from './job-chunks.ts';

/** 53 bits that stand for a key. Two keys with the same hash only wait for each other. */
export const keyHashOf = (key: Uint8Array): number => crc32c(key) * 2 ** 21 + (murmur2(key) >>> 11);

/** A key whose records must wait for a job, or for the save of its end. */
export class BusyKey {
  readonly hash: number;
  /** The key's oldest unfinished record. Undefined while only the save is missing. */
  job: Job | undefined;
  /** True after a load, until the log has been searched for its blocked records. */
  isScanning: boolean;
  /** True while its job waits for that search. */
  isParked = false;
  #blocked: number[] = [];
  #first = 0;

  constructor(hash: number, job: Job) {
    this.hash = hash;
    this.job = job;
    this.isScanning = job.blocksOthers;
  }

  /** The number of its blocked records that are known. */
  get size(): number {
    return this.#blocked.length - this.#first;
  }

  /** The offset of the oldest of them. */
  peek(): number | undefined {
    return this.#blocked[this.#first];
  }

  /** The offsets of the blocked records, oldest first. */
  *[Symbol.iterator](): Generator<number, undefined> {
    for (let at = this.#first; at < this.#blocked.length; at++) yield this.#blocked[at]!;
  }

  push(offset: number): void {
    this.#blocked.push(offset);
  }

  shift(): number | undefined {
    if (this.size === 0) return undefined;
    const offset = this.#blocked[this.#first++];
    if (this.#first > this.size) {
      this.#blocked = this.#blocked.slice(this.#first);
      this.#first = 0;
    }
    return offset;
  }
}
