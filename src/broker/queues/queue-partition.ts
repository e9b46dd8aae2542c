import { Compression } from '../../codec/compression.ts';
import { backoffMs } from '../../env/backoff.ts';
import type { QueueImage } from '../../metadata/queues.ts';
import { ApiError, Errors } from '../../model/errors.ts';
import { deadLetterOf, storableError } from '../../queue/dead-letters.ts';
import { isSuspect, type Job } from '../../queue/job-chunks.ts';
import type { PartitionJobs } from '../../queue/partition-jobs.ts';
import { BatchBuilder } from '../../records/batch-builder.ts';
import type { Partition } from '../../replication/partition.ts';
import { MAX_HEADERS } from '../../rpc/api/plain-record-codec.ts';
import { type Acknowledgement, AcknowledgeType } from '../../rpc/api/queue-service.ts';
import type { QueuePartition as Description } from '../../rpc/generated/varve/v1/admin.ts';
import { type FoundJobs, JobRecords, type Offer, type RecordWalk } from './job-records.ts';
import type { QueueParts } from './queue-parts.ts';
import { Retrier } from './retrier.ts';
import type { SavedJobs } from './saved-jobs.ts';

/** With this many jobs that run, wait for a retry or are dying, a partition hands out no new record. */
const MAX_UNFINISHED = 100_000;
/** The most jobs that run, are dying, or wait for a save. It bounds the size of a save. */
const MAX_ACTIVE = 10_000;
const RETRIES_AT_A_TIME = 1_000;
const SUSPECTS_AT_A_TIME = 16;
const DEAD_LETTERS_AT_A_TIME = 1_000;

/** What a partition needs of the queue that it belongs to. */
export interface PartitionOwner {
  readonly queue: QueueImage;
  /** Aborts when the leadership ends. */
  readonly signal: AbortSignal;
  /** The partition may have something new to hand out. */
  wake(): void;
  /** Tracks work of the partition. If it fails, the partition is loaded again. */
  run(work: Promise<void>): void;
}

/** One partition of a queue at its leader. It reads the records of jobs, saves what becomes of them, and writes dead letters. */
export class QueuePartition {
  readonly #partition: Partition;
  readonly #saved: SavedJobs;
  readonly #jobs: PartitionJobs;
  readonly #records: JobRecords;
  readonly #owner: PartitionOwner;
  readonly #parts: QueueParts;
  readonly #retriers: { readonly [work in 'read' | 'save' | 'copy']: Retrier };
  #fresh: RecordWalk | undefined;
  /** Read and not handed out yet, the next one last. */
  #retries: Offer[] = [];
  #suspects: Offer[] = [];
  #running = 0;
  /** For each change that is not stored yet, whom to tell when it is. */
  readonly #unsaved: ((() => void) | undefined)[] = [];
  /** Stored as dying, and not copied yet. */
  readonly #dying: Job[] = [];
  #isReading = false;
  #isCopying = false;

  constructor(partition: Partition, saved: SavedJobs, owner: PartitionOwner, parts: QueueParts) {
    this.#partition = partition;
    this.#saved = saved;
    this.#jobs = saved.jobs;
    this.#records = new JobRecords(owner.queue.name, partition);
    this.#owner = owner;
    this.#parts = parts;
    this.#retriers = {
      read: new Retrier('its records cannot be read', parts, owner.signal),
      save: new Retrier('its state cannot be saved', parts, owner.signal),
      copy: new Retrier('its dead letters cannot be stored', parts, owner.signal),
    };
    if (this.#jobs.dyingCount > 0) this.#changed();
  }

  /** Retention must keep the records from here on. */
  get startOffset(): number {
    return this.#saved.startOffset;
  }

  /** When a waiting job becomes due that a read would fetch. */
  get nextDueMs(): number {
    return this.#retries.length > 0 ? Number.POSITIVE_INFINITY : this.#jobs.nextDueMs;
  }

  /** Whether it holds records that it could hand out, or is reading some. */
  get isBuffering(): boolean {
    const hasFresh = this.#fresh !== undefined && this.#mayBegin;
    return this.#mayOffer && (this.#isReading || hasFresh || this.#retries.length > 0);
  }

  describe(): Description {
    const { size, dyingCount, nextOffset } = this.#jobs;
    const end = this.#partition.readableEnd('read_committed');
    const { save, read, copy } = this.#retriers;
    const full = this.#mayBegin
      ? ''
      : `it has ${MAX_UNFINISHED} unfinished jobs, and begins no more`;
    return {
      ...this.#partition.topicPartition,
      waiting: Math.max(0, end - Math.max(nextOffset, this.#partition.log.logStartOffset)),
      running: this.#running,
      retrying: size - dyingCount - this.#running,
      dying: dyingCount,
      startOffset: this.startOffset,
      obstacle: save.obstacle || read.obstacle || copy.obstacle || full,
    };
  }

  /** The next job that is at hand. Give it back with `acknowledge` or `lose`. */
  take(maySuspect: boolean): Offer | undefined {
    if (!this.#mayOffer) return undefined;
    const offer =
      (maySuspect ? this.#suspects.pop() : undefined) ?? this.#retries.pop() ?? this.#takeFresh();
    if (offer !== undefined) this.#running++;
    return offer;
  }

  /** Begins to read records that `take` lacks, if there are any. */
  readAhead(nowMs: number): void {
    if (this.#isReading || !this.#mayOffer || !this.#partition.knowsSafeRecords) return;
    const jobs = this.#jobs;
    const wanted = [
      ...(this.#suspects.length === 0 ? jobs.takeSuspects(SUSPECTS_AT_A_TIME) : []),
      ...(this.#retries.length === 0 ? jobs.takeDue(nowMs, RETRIES_AT_A_TIME) : []),
    ];
    const hasNew = jobs.nextOffset < this.#partition.readableEnd('read_committed');
    const wantsFresh = hasNew && this.#fresh === undefined && this.#mayBegin;
    if (wanted.length > 0 || wantsFresh) this.#owner.run(this.#read(wanted, wantsFresh));
  }

  /** @param onSaved is called when the outcome is stored */
  acknowledge(job: Job, { type, error, delayMs }: Acknowledgement, onSaved: () => void): void {
    const { attempts, firstBackoffMs: firstMs, maxBackoffMs: mostMs } = this.#owner.queue;
    const { clock, random, outcomes } = this.#parts;
    if (type === AcknowledgeType.accept) {
      this.#jobs.finish(job);
    } else if (type === AcknowledgeType.reject) {
      this.#jobs.reject(job, storableError(error));
    } else {
      const waitMs = delayMs ?? backoffMs({ firstMs, mostMs }, job.failures, random);
      this.#jobs.retry(job, storableError(error), attempts, Math.ceil(clock.wallMs() + waitMs));
    }
    outcomes[type === AcknowledgeType.accept ? 'accepted' : 'failed'].add(1);
    this.#running--;
    this.#changed(onSaved);
  }

  /** No handler has got the job. That changes nothing that is stored. */
  release(job: Job): void {
    this.#jobs.release(job);
    this.#running--;
  }

  lose(job: Job, error: string): void {
    this.#jobs.lose(job, storableError(error), this.#owner.queue.attempts);
    this.#parts.outcomes.failed.add(1);
    this.#running--;
    this.#changed();
  }

  get #mayOffer(): boolean {
    return this.#running + this.#unsaved.length + this.#jobs.dyingCount < MAX_ACTIVE;
  }

  get #mayBegin(): boolean {
    return this.#jobs.size < MAX_UNFINISHED;
  }

  get #isEnded(): boolean {
    return this.#owner.signal.aborted;
  }

  #takeFresh(): Offer | undefined {
    const walk = this.#fresh;
    if (walk === undefined || !this.#mayBegin) return undefined;
    const jobs = this.#jobs;
    try {
      const cursor = walk.seek(jobs.nextOffset);
      if (cursor !== undefined && cursor.headerCount <= MAX_HEADERS)
        return this.#records.offerOf(jobs.begin(cursor.offset), cursor);
      if (cursor !== undefined) return this.#refuse(jobs.begin(cursor.offset), cursor.headerCount);
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      // The next read begins at the same place, and reports the error.
      this.#fresh = undefined;
      return undefined;
    }
    this.#fresh = undefined;
    this.#skipTo(walk.nextOffset);
    return undefined;
  }

  /** No worker could decode the job. Its save wakes the queue for the next one. */
  #refuse(job: Job, headers: number): undefined {
    const error = `the record has ${headers} headers, and a job at most ${MAX_HEADERS}; its dead letter lacks them`;
    this.#jobs.reject(job, error);
    this.#changed();
  }

  /** The offsets up to there have no records. */
  #skipTo(offset: number): void {
    if (this.#jobs.skipTo(offset)) this.#changed();
  }

  async #read(wanted: Job[], wantsFresh: boolean): Promise<void> {
    this.#isReading = true;
    let taken = wanted;
    try {
      const found = await this.#records.find(wanted);
      if (this.#isEnded) return;
      taken = [];
      this.#takeIn(found);
      if (wantsFresh) await this.#readFresh();
      this.#retriers.read.succeeded();
    } catch (error) {
      for (const job of taken) this.#jobs.release(job);
      await this.#retriers.read.failed(error);
    }
    this.#isReading = false;
    this.#owner.wake();
  }

  #takeIn({ offers, gone, unread }: FoundJobs): void {
    for (const offer of offers.toReversed())
      (isSuspect(offer.job) ? this.#suspects : this.#retries).push(offer);
    for (const job of unread) this.#jobs.release(job);
    this.#drop(gone);
  }

  /** While it reads, `nextOffset` stays as it is: no new record is at hand. */
  async #readFresh(): Promise<void> {
    const { logStartOffset } = this.#partition.log;
    this.#reportDeleted(logStartOffset - this.#jobs.nextOffset);
    this.#skipTo(logStartOffset);
    const from = this.#jobs.nextOffset;
    const walk = await this.#records.walk(from);
    if (this.#isEnded) return;
    if (walk.seek(from) !== undefined) this.#fresh = walk;
    else if (walk.bytes > 0) this.#skipTo(walk.nextOffset);
  }

  #drop(gone: readonly Job[]): void {
    this.#reportDeleted(gone.length);
    for (const job of gone) {
      this.#jobs.finish(job);
      this.#changed();
    }
  }

  #reportDeleted(count: number): void {
    if (count <= 0) return;
    this.#parts.outcomes.deleted.add(count);
    this.#parts.logger.warn(
      { ...this.#partition.topicPartition, count },
      'records were deleted before their jobs were finished',
    );
  }

  #changed(onSaved?: () => void): void {
    if (this.#unsaved.push(onSaved) === 1) this.#owner.run(this.#save());
  }

  /** One save is under way at a time, and the next one takes all changes that came meanwhile. */
  async #save(): Promise<void> {
    // The other acknowledgements of the same message join this save.
    await undefined;
    while (this.#unsaved.length > 0 && !this.#isEnded) {
      const count = this.#unsaved.length;
      try {
        const { dying } = await this.#saved.save();
        if (this.#isEnded) return;
        this.#retriers.save.succeeded();
        for (const onSaved of this.#unsaved.splice(0, count)) onSaved?.();
        for (const job of dying) this.#dying.push(job);
      } catch (error) {
        if (error instanceof ApiError && error.error === Errors.FENCED_LEADER_EPOCH) throw error;
        await this.#retriers.save.failed(error);
        continue;
      }
      if (this.#dying.length > 0 && !this.#isCopying) this.#owner.run(this.#copy());
      this.#owner.wake();
    }
  }

  /** Copies the dying jobs to the dead letters. It never gives one up. */
  async #copy(): Promise<void> {
    this.#isCopying = true;
    let limit = DEAD_LETTERS_AT_A_TIME;
    while (this.#dying.length > 0 && !this.#isEnded) {
      const jobs = this.#dying.splice(0, limit);
      try {
        const { offers, gone, unread } = await this.#records.find(jobs);
        if (offers.length > 0 && !this.#isEnded) await this.#appendDeadLetters(offers);
        if (this.#isEnded) return;
        this.#dying.unshift(...unread);
        this.#drop(gone);
        for (const { job } of offers) this.#jobs.finish(job);
        this.#changed();
        this.#retriers.copy.succeeded();
      } catch (error) {
        // One record that is too large must not hold up the others.
        if (error instanceof ApiError && error.error === Errors.MESSAGE_TOO_LARGE) limit = 1;
        this.#dying.push(...jobs);
        await this.#retriers.copy.failed(error);
      }
    }
    this.#isCopying = false;
  }

  async #appendDeadLetters(offers: readonly Offer[]): Promise<void> {
    const { name, deadLetters } = this.#owner.queue;
    const builder = new BatchBuilder({ compression: Compression.none });
    const nowMs = this.#parts.clock.wallMs();
    for (const offer of offers) builder.append(deadLetterOf(name, offer, offer.job, nowMs));
    const { partition } = this.#partition.topicPartition;
    await this.#parts.appendDeadLetters(deadLetters, partition, builder.build());
    this.#parts.outcomes.dead.add(offers.length);
  }
}
