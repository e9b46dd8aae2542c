import type { Timer } from '../../../env/ports.ts';
import type { ConsumerRecord } from '../../api/records.ts';
import type { AnyRecord } from '../../client-env.ts';
import type { Failure } from '../../consumer/pull-iterator.ts';
import type { Unreadable } from '../../consumer/record-decoder.ts';
import { Fifo } from '../../fifo.ts';
import type { HeldPartition } from '../held-partition.ts';
import { CommitWindow } from './commit-window.ts';

/** The unfinished jobs of one key. Only the first may run. */
interface KeyChain {
  readonly key: string;
  last: Job | undefined;
  length: number;
}

/** What waiting jobs use of the limits. */
export interface Usage {
  count: number;
  bytes: number;
}

/** A record on its way through `run`. */
export class Job {
  readonly partition: PartitionJobs;
  readonly offset: number;
  /** Counts the partition's records. Offsets would not, after compaction. */
  readonly serial: number;
  readonly bytes: number;
  state: 'waiting' | 'running' | 'over' = 'waiting';
  /** Undefined while a deserializer works on it. */
  record: AnyRecord | Unreadable | undefined;
  /** Its bytes, from which `onError` and each retry get a record of their own. */
  source: ConsumerRecord | undefined;
  /** Its bytes lie in `PartitionJobs.viewed`. */
  isView = false;
  /** It counts in `PartitionJobs.waiting`. */
  isCharged = false;
  /** Set from its first backoff on. */
  retryTimer: Timer | undefined;
  chain: KeyChain | undefined;
  nextOfKey: Job | undefined;
  /** Its unfinished neighbours in the partition. */
  older: Job | undefined;
  newer: Job | undefined;

  constructor(partition: PartitionJobs, offset: number, bytes: number) {
    this.partition = partition;
    this.offset = offset;
    this.serial = partition.addedCount;
    this.bytes = bytes;
  }

  /** After a seek, a pause or a revocation a waiting record is read again, or by another member. */
  get isWanted(): boolean {
    return this.state !== 'over' && !this.partition.isRecalled;
  }
}

/** The unfinished jobs of one partition, in the order of their offsets and by key. Pure. */
export class PartitionJobs {
  readonly held: HeldPartition;
  readonly window: CommitWindow = new CommitWindow();
  readonly waiting: Usage = { count: 0, bytes: 0 };
  /** Jobs that are being decoded, and those behind them. They join their keys in order. */
  decoding: Fifo<Job> = new Fifo();
  /** Jobs that wait only for a handler. */
  ready: Fifo<Job> = new Fifo();
  /** Ready jobs of a pipeline that wait for space for their results. */
  postponed: Job[] = [];
  /** The read error that follows the jobs. */
  failure: Failure | undefined;
  /** The one fetched buffer that waiting jobs may keep in memory, and how many do. */
  viewed: ArrayBufferLike | undefined;
  viewCount = 0;
  runningCount = 0;
  /** It waits for its turn at a handler. */
  isQueued = false;
  /** The last `HeldPartition.round` whose recalled jobs are removed. */
  #round: number;
  readonly #chains = new Map<string, KeyChain>();
  #oldest: Job | undefined;
  #newest: Job | undefined;
  #size = 0;
  #addedCount = 0;

  constructor(held: HeldPartition) {
    this.held = held;
    this.#round = held.round;
  }

  /** Its waiting jobs were taken back, and are yet to be removed. */
  get isRecalled(): boolean {
    return this.#round !== this.held.round;
  }

  get size(): number {
    return this.#size;
  }

  get addedCount(): number {
    return this.#addedCount;
  }

  get oldest(): Job | undefined {
    return this.#oldest;
  }

  /** The oldest first. */
  toArray(): Job[] {
    const jobs: Job[] = [];
    for (let job = this.#oldest; job !== undefined; job = job.newer) jobs.push(job);
    return jobs;
  }

  add(offset: number, bytes: number): Job {
    const job = new Job(this, offset, bytes);
    job.older = this.#newest;
    if (this.#newest === undefined) this.#oldest = job;
    else this.#newest.newer = job;
    this.#newest = job;
    this.#size++;
    this.#addedCount++;
    return job;
  }

  /** Puts a job behind the others of its key. True if there are none. */
  joinKey(job: Job, key: string): boolean {
    const chain = this.#chains.get(key);
    job.chain = chain ?? { key, last: job, length: 1 };
    if (chain === undefined) {
      this.#chains.set(key, job.chain);
      return true;
    }
    chain.last!.nextOfKey = job;
    chain.last = job;
    chain.length++;
    return false;
  }

  /** Removes a job that no other of its key precedes, and returns the next of that key. */
  remove(job: Job): Job | undefined {
    const { older, newer, chain, nextOfKey } = job;
    if (older === undefined) this.#oldest = newer;
    else older.newer = newer;
    if (newer === undefined) this.#newest = older;
    else newer.older = older;
    job.older = job.newer = job.nextOfKey = undefined;
    job.state = 'over';
    this.#size--;
    if (chain !== undefined && --chain.length === 0) {
      this.#chains.delete(chain.key);
      // The map's old tables keep the chain for long (see `Slots`), but need not keep the job.
      chain.last = undefined;
    }
    return nextOfKey;
  }

  /** Removes and returns the jobs that do not run. Those that run keep their keys. */
  removeWaiting(): Job[] {
    const { waiting = [], running = [] } = Object.groupBy(this.toArray(), ({ state }) => state);
    for (const job of waiting) this.remove(job);
    for (const job of running) {
      job.nextOfKey = undefined;
      if (job.chain !== undefined) job.chain.last = job;
    }
    this.decoding = new Fifo();
    this.ready = new Fifo();
    this.postponed = [];
    this.failure = undefined;
    this.#round = this.held.round;
    return waiting;
  }
}
