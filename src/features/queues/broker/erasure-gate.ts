import { delay } from '../../../base/env/abortable.ts';
import type { Partition } from '../../../core/replication/partition.ts';
import type { Copy } from '../../event-stores/broker/erasures/erasures.ts';
import { keyHashOf } from '../rules/busy-key.ts';
import type { Job } from '../rules/job-chunks.ts';
import type { Origin } from '../rules/origin.ts';
import type { PartitionJobs } from '../rules/partition-jobs.ts';
import type { CopyGate } from './copy-gate.ts';
import type { Offer } from './job-records.ts';
import type { PartitionOwner, QueueDeps } from './queue-deps.ts';
import { QueueRetrier } from './queue-retrier.ts';
import { originAt, type RecordWalk } from './record-walk.ts';

const MARKERS_AT_A_TIME = 1_000;
/** How often a marker asks whether the running jobs of its key have ended. */
const POLL_MS = 50;
/** Beyond this many recalled keys, all jobs at hand are checked again. */
const MAX_RECALLED = 10_000;
/** Half the shortest time within which a store can promise to erase. */
const CHECK_VALID_MS = 5 * 60_000;

/** What was erased among some records when they were read. */
export interface ErasureCheck {
  /** The offsets of the erased records. */
  readonly erased: ReadonlySet<number>;
  /** The number of recalls before the check began. */
  readonly recalls: number;
  /** By the wall clock. */
  readonly beganMs: number;
}

/** For records that cannot be erased. */
export const UNCHECKED: ErasureCheck = { erased: new Set(), recalls: 0, beganMs: 0 };

type Candidate = Omit<Copy, 'origin'> & { readonly origin: Origin | undefined };

/**
 * Sees to it that no worker gets an event after the marker that erases it. Each read of a store or
 * of dead letters is checked against the store's markers. A job may wait long after that check. So
 * a marker first recalls its key in all such partitions of the queue, and waits for jobs that run.
 */
export class ErasureGate {
  readonly #partition: Partition;
  readonly #jobs: PartitionJobs;
  readonly #copyGate: CopyGate;
  readonly #owner: PartitionOwner;
  readonly #deps: QueueDeps;
  readonly #retrier: QueueRetrier;
  readonly #running: Set<Job>;
  /** With the hashes of their keys. */
  readonly #heldMarkers = new Map<Job, number>();
  readonly #freedMarkers = new WeakSet<Job>();
  /** By key hash, the number of its last recall. */
  readonly #recalled = new Map<number, number>();
  #recalls = 0;
  /** `#recalled` has forgotten the recalls up to this number. */
  #forgotten = 0;
  #isFreeing = false;

  constructor(
    partition: Partition,
    jobs: PartitionJobs,
    copyGate: CopyGate,
    owner: PartitionOwner,
    deps: QueueDeps,
  ) {
    this.#partition = partition;
    this.#jobs = jobs;
    this.#running = new Set(jobs.locked.filter((job) => job.startedKeyHash !== undefined));
    this.#copyGate = copyGate;
    this.#owner = owner;
    this.#deps = deps;
    this.#retrier = new QueueRetrier(
      'its erase markers wait for the redriven jobs or the source of a copy',
      deps,
      owner.signal,
    );
  }

  /** Whether an erasure can reach the records of this partition. */
  get applies(): boolean {
    return this.#isStore || this.#partition.log.config.hasDeadLetters === true;
  }

  get obstacle(): string {
    return this.#retrier.obstacle;
  }

  /** @throws ApiError here and below */
  async checkWalk(walk: RecordWalk, from: number): Promise<ErasureCheck> {
    const candidates: Candidate[] = [];
    const tables = this.#isStore ? this.#partition.log.keyIndex?.current : undefined;
    const mayBeErased = tables === undefined ? this.applies : tables.markersEnd > from;
    for (const cursor of mayBeErased ? walk.records(from) : []) {
      const { offset, key } = cursor;
      if (key === null || tables?.mayHaveMarker(key) === false) continue;
      const origin = this.#isStore ? undefined : originAt(cursor);
      candidates.push({ offset, key, origin, isTombstone: !cursor.hasValue });
    }
    return await this.#check(candidates);
  }

  checkOffers(offers: readonly Offer[]): Promise<ErasureCheck> {
    return this.#check(
      (this.applies ? offers : []).flatMap(({ job: { offset }, record: { key, value }, origin }) =>
        key === undefined ? [] : { offset, key, origin, isTombstone: value === undefined },
      ),
    );
  }

  /** Records that were read ahead must not outlive their erasure from the files. */
  hasExpired({ beganMs }: ErasureCheck): boolean {
    return this.applies && Math.abs(this.#deps.clock.wallMs() - beganMs) > CHECK_VALID_MS;
  }

  /** Whether the job may go on to the `CopyGate`. If not, it comes back with a later read. */
  admit(offer: Offer, check: ErasureCheck): boolean {
    const { job, isMarker } = offer;
    const { key } = offer.record;
    if (key === undefined || !this.applies) return true;
    const keyHash = keyHashOf(key);
    // The recall comes after the wait for a copy's source, whose leader may change meanwhile.
    if (isMarker && !this.#freedMarkers.has(job) && this.#copyGate.waitMsOf(offer) === 0) {
      this.#heldMarkers.set(job, keyHash);
      if (!this.#isFreeing) this.#owner.run(this.#freeMarkers());
      return false;
    }
    const isRecalled = (this.#recalled.get(keyHash) ?? this.#forgotten) > check.recalls;
    if (!isMarker && (isRecalled || this.hasExpired(check))) {
      this.#jobs.release(job);
      return false;
    }
    job.startedKeyHash = keyHash;
    this.#running.add(job);
    return true;
  }

  /** No worker holds the admitted job any more. */
  returned(job: Job): void {
    if (this.#running.size > 0) this.#running.delete(job);
  }

  /** Voids all checks so far for these keys. Returns those of which workers may hold jobs. */
  recall(keyHashes: readonly number[]): readonly number[] {
    if (this.#owner.overlapsPrevious()) return keyHashes;
    if (this.#recalled.size > MAX_RECALLED) this.recallAll();
    this.#recalls++;
    for (const keyHash of keyHashes) this.#recalled.set(keyHash, this.#recalls);
    const running = new Set(Array.from(this.#running, (job) => job.startedKeyHash));
    return keyHashes.filter((keyHash) => running.has(keyHash));
  }

  recallAll(): void {
    this.#recalled.clear();
    this.#forgotten = ++this.#recalls;
  }

  get #isStore(): boolean {
    return this.#partition.log.config.keyIndex === 'events';
  }

  async #check(candidates: readonly Candidate[]): Promise<ErasureCheck> {
    const { erasures, clock } = this.#deps;
    const beganMs = clock.wallMs();
    const recalls = this.#recalls;
    if (candidates.length === 0) return { ...UNCHECKED, recalls, beganMs };
    const erased = this.#isStore
      ? await erasures.ofEvents(this.#partition, candidates)
      : await erasures.ofCopies(
          candidates.filter((each): each is Copy => each.origin !== undefined),
        );
    return { erased: new Set(erased), recalls, beganMs };
  }

  async #freeMarkers(): Promise<void> {
    const { signal } = this.#owner;
    this.#isFreeing = true;
    // The other markers of the same read join this round.
    await undefined;
    while (this.#heldMarkers.size > 0 && !signal.aborted) {
      try {
        for (const left = [...this.#heldMarkers]; left.length > 0;)
          await this.#free(left.splice(0, MARKERS_AT_A_TIME));
        this.#retrier.succeeded();
      } catch (error) {
        await this.#retrier.failed(error);
      }
      if (this.#heldMarkers.size > 0)
        await delay(POLL_MS, this.#deps.timers, signal).catch(() => {});
    }
    this.#isFreeing = false;
  }

  async #free(markers: readonly (readonly [Job, number])[]): Promise<void> {
    const keyHashes = markers.map(([, keyHash]) => keyHash);
    const { topicId } = this.#partition;
    const elsewhere = await this.#deps.recallCopies(this.#owner.queue, topicId, keyHashes);
    const running = new Set([...elsewhere, ...this.recall(keyHashes)]);
    for (const [job, keyHash] of markers) {
      if (running.has(keyHash)) continue;
      this.#heldMarkers.delete(job);
      this.#freedMarkers.add(job);
      this.#jobs.release(job);
      this.#owner.wake();
    }
  }
}
