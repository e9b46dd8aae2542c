import type { Clock, Timer, Timers } from '../../../../base/env/ports.ts';
import { type Refusal, refuse } from '../../../../base/model/refusal.ts';
import type { Partition } from '../../../../core/replication/partition.ts';
import { isSuspect, type Job } from '../../rules/job-chunks.ts';
import { bytesOf, type Offer } from '../job-records.ts';
import type { QueuePartition } from '../queue-partition.ts';
import type { Backlog, Worker, WorkerIdentity } from '../worker.ts';
import { acquiredRecords } from './acquired-records.ts';
import { notLocked, RecordLocks } from './record-locks.ts';
import type { AcknowledgedRange, AcquiredRecords, FetchLimits } from './share-messages.ts';

/** Well below the time after which Kafka's clients give up a connection. */
const SAVE_MAX_WAIT_MS = 8_000;
const SHORTEST_WAIT_MS = 5;
/** How long a fetch that has enough jobs waits for further ones that are being read. */
const GATHER_MS = 50;

export interface ShareSessionDeps {
  readonly clock: Clock;
  readonly timers: Timers;
  /** Makes the queue hand out jobs, and call `flush`. */
  wake(): void;
  onClosed(): void;
}

/** A fetch that waits. Its jobs get their locks when it is answered. */
interface Fetch {
  readonly limits: FetchLimits;
  readonly offers: Map<QueuePartition, Offer[]>;
  count: number;
  bytes: number;
  hasSuspect: boolean;
  isDue: boolean;
  gathering?: Timer;
  end(acquired: ReadonlyMap<Partition, AcquiredRecords>): void;
}

/** An event that can be erased must not wait for `minBytes`, or it could follow its marker. */
const hasEnough = ({ count, bytes, limits, offers }: Fetch): boolean =>
  count > 0 && (bytes >= limits.minBytes || offers.keys().some(({ gate }) => gate.applies));

/**
 * One Kafka share consumer at one broker, as a worker of the queue. It has capacity only while a
 * fetch waits.
 */
export class ShareSession implements Worker {
  readonly identity: WorkerIdentity;
  readonly batchSize = 1;
  isClosed = false;
  readonly #deps: ShareSessionDeps;
  readonly #locks = new Map<Partition, RecordLocks>();
  #read: ReadonlySet<Partition> = new Set();
  #fetch: Fetch | undefined;
  #acquiredMs = 0;

  constructor(identity: WorkerIdentity, deps: ShareSessionDeps) {
    this.identity = identity;
    this.#deps = deps;
  }

  get freeCapacity(): number {
    const fetch = this.#fetch;
    if (fetch === undefined || fetch.bytes >= fetch.limits.maxBytes) return 0;
    return Math.max(0, fetch.limits.maxRecords - fetch.count);
  }

  get maySuspect(): boolean {
    return this.#fetch?.hasSuspect === false;
  }

  /** Resolves when the outcomes are stored, or with the reason why that is not known. */
  async acknowledge(
    partition: Partition,
    ranges: readonly AcknowledgedRange[],
  ): Promise<Refusal | undefined> {
    const locks = this.#locks.get(partition);
    if (locks === undefined) return notLocked(ranges[0]!.firstOffset);
    const stored = locks.acknowledge(ranges);
    const timer = this.#deps.timers.after(SAVE_MAX_WAIT_MS, () =>
      locks.abandon(refuse('REQUEST_TIMED_OUT', 'the state of the queue cannot be saved in time')),
    );
    return await stored.finally(() => timer.cancel());
  }

  /** Waits for jobs of these partitions, and locks them. */
  acquire(
    partitions: ReadonlySet<Partition>,
    limits: FetchLimits,
    signal: AbortSignal,
  ): Promise<ReadonlyMap<Partition, AcquiredRecords>> {
    this.cancelFetch();
    if (this.isClosed || signal.aborted) return Promise.resolve(new Map());
    const { timers, wake } = this.#deps;
    const { promise, resolve } = Promise.withResolvers<ReadonlyMap<Partition, AcquiredRecords>>();
    const cancel = (): void => this.cancelFetch();
    const timer = timers.after(this.#waitMs(limits), () => {
      fetch.isDue = true;
      wake();
    });
    const fetch: Fetch = {
      limits,
      offers: new Map(),
      count: 0,
      bytes: 0,
      isDue: false,
      hasSuspect: [...this.#locks.values()].some(({ hasSuspect }) => hasSuspect),
      end: (acquired) => {
        this.#fetch = undefined;
        timer.cancel();
        fetch.gathering?.cancel();
        signal.removeEventListener('abort', cancel);
        resolve(acquired);
      },
    };
    signal.addEventListener('abort', cancel);
    this.#fetch = fetch;
    this.#read = partitions;
    wake();
    return promise;
  }

  /** Answers a waiting fetch without records. */
  cancelFetch(): void {
    const fetch = this.#fetch;
    if (fetch === undefined) return;
    for (const [partition, offers] of fetch.offers)
      for (const { job } of offers) partition.release(job);
    fetch.end(new Map());
    this.#deps.wake();
  }

  /** @param loss why the member is gone; without it the attempts of its jobs do not count */
  close(loss?: string): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.cancelFetch();
    for (const locks of this.#locks.values()) locks.giveBack(loss);
    this.#deps.wake();
    this.#deps.onClosed();
  }

  heldJobs(): Iterable<Job> {
    return this.#locks.values().flatMap((locks) => locks.jobs());
  }

  reads({ source }: QueuePartition): boolean {
    return this.#read.has(source);
  }

  deliver(from: QueuePartition, offer: Offer): void {
    const fetch = this.#fetch!;
    if (!fetch.offers.get(from)?.push(offer)) fetch.offers.set(from, [offer]);
    fetch.count++;
    fetch.bytes += bytesOf(offer.record);
    fetch.hasSuspect ||= isSuspect(offer.job);
  }

  flush({ isAtLimit }: Backlog): void {
    const fetch = this.#fetch;
    if (fetch === undefined) return;
    if (fetch.isDue || this.freeCapacity === 0 || (isAtLimit && fetch.count > 0))
      this.#respond(fetch);
    else if (hasEnough(fetch)) void this.#gather(fetch);
  }

  /** A queue reads 64 KiB at a time, and Kafka's clients expect all that is there and fits. */
  async #gather(fetch: Fetch): Promise<void> {
    // The queue begins its next reads after `flush`, and calls it again when one has ended.
    await undefined;
    if (this.#fetch !== fetch) return;
    if (![...fetch.offers.keys()].some(({ isBuffering }) => isBuffering))
      return this.#respond(fetch);
    fetch.gathering ??= this.#deps.timers.after(GATHER_MS, () => {
      fetch.isDue = true;
      this.#deps.wake();
    });
  }

  #respond(fetch: Fetch): void {
    const acquired = new Map<Partition, AcquiredRecords>();
    for (const [partition, offers] of fetch.offers) {
      const locks = this.#locks.get(partition.source) ?? new RecordLocks(partition);
      this.#locks.set(partition.source, locks);
      for (const { job } of offers) locks.add(job);
      acquired.set(partition.source, acquiredRecords(offers));
      this.#acquiredMs = this.#deps.clock.monotonicMs();
    }
    fetch.end(acquired);
  }

  forget(ended: QueuePartition): void {
    const detail = 'the partition has got a new leader or state, and its jobs may return';
    this.#locks.get(ended.source)?.abandon(refuse('NOT_LEADER_OR_FOLLOWER', detail));
    this.#locks.delete(ended.source);
    if (this.#fetch === undefined || !this.reads(ended)) return;
    this.#fetch.offers.delete(ended);
    this.#fetch.isDue = true;
  }

  check(lockMs: number): void {
    for (const locks of this.#locks.values()) locks.check(lockMs);
    this.#deps.wake();
  }

  fail(): void {
    this.close();
  }

  /**
   * A client sends no acknowledgement while its fetch waits, and the next job of a key or the next
   * suspect waits for that. So a member that holds jobs waits only as long as it has had them.
   */
  #waitMs({ maxWaitMs }: FetchLimits): number {
    if ([...this.#locks.values()].every(({ size }) => size === 0)) return maxWaitMs;
    const heldMs = this.#deps.clock.monotonicMs() - this.#acquiredMs;
    return Math.min(maxWaitMs, Math.max(SHORTEST_WAIT_MS, Math.ceil(heldMs)));
  }
}
