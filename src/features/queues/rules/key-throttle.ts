import Heap from 'tinyqueue';
import type { KeyLimits } from '../../../core/metadata/metadata-records.ts';
import { BURST_MS } from './allowances.ts';
import type { Job } from './job-chunks.ts';
import { RestingKeys } from './resting-keys.ts';
import { WEIGHTS } from './weights.ts';

/** A key starts no new job while this many wait to run again, or it could fill the partition. */
export const MAX_RETRIES_PER_KEY = 100;

interface Key {
  readonly hash: number;
  /** Its jobs that have started and are not finished, and those of them that run. */
  started: number;
  running: number;
  /** The starts that the rate had not made up for at `spentMs`. */
  spent: number;
  spentMs: number;
  /** How much sooner it recovers for all its refunds so far. */
  refundedMs: number;
  /** The jobs that wait for its limits, in the order of their arrival. */
  held: Job[];
  /** The held job that was let go last, until it starts. No other may overtake it. */
  next: Job | undefined;
  /** When to look at it again; infinite if time alone changes nothing. */
  checkMs: number;
}

/**
 * Holds each key of a partition to its concurrency and rate. It keeps the jobs that must wait, and
 * lets them go one by one through `takeReady`. Times are monotonic.
 */
export class KeyThrottle {
  #limits: KeyLimits;
  readonly #keys = new Map<number, Key>();
  readonly #resting = new RestingKeys();
  readonly #started = new Map<Job, Key>();
  /** When the rate makes up for the start of a running job, plus its key's `refundedMs` then. */
  readonly #madeUpMs = new Map<Job, number>();
  readonly #next = new Map<Job, Key>();
  readonly #changed = new Set<Key>();
  readonly #checks = new Heap<{ ms: number; key: Key }>([], (a, b) => a.ms - b.ms);

  constructor(limits: KeyLimits) {
    this.#limits = limits;
  }

  /** Of the heap. */
  get bytes(): number {
    return this.#keys.size * WEIGHTS.throttledKey + this.restingBytes;
  }

  /** The number of keys that it remembers. One without jobs stays until its rate has recovered. */
  get size(): number {
    return this.#keys.size + this.#resting.size;
  }

  /** What the keys without jobs take of `bytes`. */
  get restingBytes(): number {
    return this.#resting.size * WEIGHTS.restingKey;
  }

  /** When to call `takeReady` again if nothing else happens. */
  get nextCheckMs(): number {
    return Math.min(this.#checks.peek()?.ms ?? Number.POSITIVE_INFINITY, this.#resting.sweepMs);
  }

  setLimits(limits: KeyLimits, nowMs: number): void {
    for (const key of this.#keys.values()) {
      this.#spend(key, 0, nowMs);
      key.spent = Math.min(key.spent, limits.burst);
    }
    const before = this.#limits;
    this.#resting.rescale(nowMs, (waitMs) =>
      recoveryMsOf(Math.min(waitMs * perMsOf(before), limits.burst), limits),
    );
    this.#limits = limits;
  }

  /** Keeps a taken job, unless it may start now. */
  holds(job: Job, hash: number, nowMs: number): boolean {
    const key = this.#keys.get(hash) ?? this.#wake(hash, nowMs);
    if (key === undefined) return false;
    const first = key.next ?? key.held.find((each) => this.#hasSlot(key, each)) ?? job;
    if (first === job && this.#hasSlot(key, job) && this.#startMs(key) <= nowMs) return false;
    this.#clearNext(job);
    key.held.push(job);
    this.#changed.add(key);
    return true;
  }

  /** The offsets of the jobs that it holds. */
  *heldOffsets(): Generator<number, undefined> {
    for (const { held } of this.#keys.values()) for (const { offset } of held) yield offset;
  }

  /** Counts a job that has started before this throttle was made. */
  adopt(job: Job, hash: number, nowMs: number): void {
    const key = this.#track(job, hash, nowMs);
    if (job.isRunning) key.running++;
  }

  start(job: Job, hash: number, nowMs: number): void {
    const key = this.#track(job, hash, nowMs);
    key.running++;
    this.#spend(key, 1, nowMs);
    this.#madeUpMs.set(job, this.#recoveredMs(key, 0) + BURST_MS + key.refundedMs);
    this.#clearNext(job);
  }

  /**
   * No handler has got the running job, so its start does not count towards the rate. What the rate
   * has made up for meanwhile is not refunded, as that would allow a second burst.
   */
  refund(job: Job, nowMs: number): void {
    const [key, madeUpMs] = [this.#started.get(job), this.#madeUpMs.get(job)];
    if (key === undefined || madeUpMs === undefined) return;
    this.#madeUpMs.delete(job);
    const leftMs = Math.max(0, madeUpMs - key.refundedMs - nowMs);
    const ms = Math.min(leftMs, recoveryMsOf(1, this.#limits));
    key.refundedMs += ms;
    this.#spend(key, -ms * perMsOf(this.#limits), nowMs);
  }

  /** The job no longer runs. */
  stop(job: Job): void {
    const key = this.#started.get(job);
    if (key === undefined) return;
    this.#madeUpMs.delete(job);
    key.running--;
    this.#changed.add(key);
  }

  finish(job: Job): void {
    this.#clearNext(job);
    const key = this.#started.get(job);
    if (key === undefined) return;
    this.#started.delete(job);
    this.#madeUpMs.delete(job);
    key.started--;
    this.#changed.add(key);
  }

  /** Removes and returns the held jobs that may start now, and forgets idle keys. */
  takeReady(nowMs: number): Job[] {
    this.#resting.sweep(nowMs);
    while ((this.#checks.peek()?.ms ?? Number.POSITIVE_INFINITY) <= nowMs) {
      const { ms, key } = this.#checks.pop()!;
      if (ms !== key.checkMs) continue;
      key.checkMs = Number.POSITIVE_INFINITY;
      this.#changed.add(key);
    }
    const ready = [...this.#changed].flatMap((key) => this.#check(key, nowMs) ?? []);
    this.#changed.clear();
    return ready;
  }

  /** Removes and returns the chosen held jobs. */
  takeAll(isChosen: (job: Job) => boolean): Job[] {
    return [...this.#keys.values()].flatMap((key) => {
      const chosen = key.held.filter(isChosen);
      if (chosen.length === 0) return chosen;
      key.held = key.held.filter((job) => !isChosen(job));
      this.#changed.add(key);
      return chosen;
    });
  }

  #check(key: Key, nowMs: number): Job | undefined {
    if (key.next !== undefined) return undefined;
    if (key.started + key.held.length === 0) return this.#rest(key, nowMs);
    const at = key.held.findIndex((job) => this.#hasSlot(key, job));
    if (at < 0 || !this.#isDue(key, this.#startMs(key), nowMs)) return undefined;
    key.next = key.held.splice(at, 1)[0]!;
    this.#next.set(key.next, key);
    return key.next;
  }

  #rest(key: Key, nowMs: number): undefined {
    key.checkMs = Number.POSITIVE_INFINITY;
    this.#keys.delete(key.hash);
    const recoveredMs = this.#recoveredMs(key, 0);
    if (recoveredMs > nowMs) this.#resting.add(key.hash, recoveredMs, nowMs);
  }

  /** Undefined unless the key rests, and has not recovered. */
  #wake(hash: number, nowMs: number): Key | undefined {
    const recoveredMs = this.#resting.take(hash) ?? nowMs;
    if (recoveredMs <= nowMs) return undefined;
    const key = this.#add(hash, nowMs);
    key.spent = (recoveredMs - nowMs) * perMsOf(this.#limits);
    this.#changed.add(key);
    return key;
  }

  /** If not, the key is checked again by then. */
  #isDue(key: Key, ms: number, nowMs: number): boolean {
    if (ms > nowMs && ms < key.checkMs) {
      key.checkMs = ms;
      this.#checks.push({ ms, key });
    }
    return ms <= nowMs;
  }

  #hasSlot({ started, running }: Key, job: Job): boolean {
    const { concurrency } = this.#limits;
    if (concurrency > 0 && running >= concurrency) return false;
    return started - running < MAX_RETRIES_PER_KEY || this.#started.has(job);
  }

  #startMs(key: Key): number {
    return this.#recoveredMs(key, this.#limits.burst - 1);
  }

  /** When the rate has made up for all but `left` starts. */
  #recoveredMs({ spent, spentMs }: Key, left: number): number {
    return spentMs + recoveryMsOf(spent - left, this.#limits);
  }

  #spend(key: Key, starts: number, nowMs: number): void {
    const perMs = perMsOf(this.#limits);
    // Each job starts a little late. Without some credit for that, a key would miss its rate.
    const before = Math.max(-BURST_MS * perMs, key.spent - (nowMs - key.spentMs) * perMs);
    [key.spent, key.spentMs] = [perMs === 0 ? 0 : before + starts, nowMs];
    this.#changed.add(key);
  }

  #clearNext(job: Job): void {
    const key = this.#next.get(job);
    if (key === undefined) return;
    this.#next.delete(job);
    key.next = undefined;
    this.#changed.add(key);
  }

  #track(job: Job, hash: number, nowMs: number): Key {
    const key = this.#keys.get(hash) ?? this.#wake(hash, nowMs) ?? this.#add(hash, nowMs);
    if (!this.#started.has(job)) key.started++;
    this.#started.set(job, key);
    return key;
  }

  #add(hash: number, nowMs: number): Key {
    const key: Key = {
      hash,
      started: 0,
      running: 0,
      spent: 0,
      spentMs: nowMs,
      refundedMs: 0,
      held: [],
      next: undefined,
      checkMs: Number.POSITIVE_INFINITY,
    };
    this.#keys.set(hash, key);
    return key;
  }
}

const perMsOf = ({ rateJobs, ratePerMs }: KeyLimits): number => rateJobs / ratePerMs;

/** How long the rate takes to make up for so many starts. */
const recoveryMsOf = (starts: number, { rateJobs, ratePerMs }: KeyLimits): number =>
  rateJobs === 0 ? 0 : (starts * ratePerMs) / rateJobs;
