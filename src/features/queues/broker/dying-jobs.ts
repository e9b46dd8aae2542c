import { Compression } from '../../../base/codec/compression.ts';
import { backoffMs } from '../../../base/env/backoff.ts';
import { ApiError, Errors } from '../../../base/model/errors.ts';
import type { Offset } from '../../../base/model/ids.ts';
import { BatchBuilder } from '../../../core/records/batch-builder.ts';
import type { Partition } from '../../../core/replication/partition.ts';
import { deadLetterOf } from '../rules/dead-letters.ts';
import type { Job } from '../rules/job-chunks.ts';
import { type Origin, originIdOf } from '../rules/origin.ts';
import type { Offer } from './job-records.ts';
import type { PartitionOwner, QueueDeps } from './queue-deps.ts';
import { QueueRetrier } from './queue-retrier.ts';
import type { ReaderEvents, ReaderParts } from './reader-parts.ts';

const DEAD_LETTERS_AT_A_TIME = 1_000;
const MIN_RETRY_MS = 1_000;

/** The partition of a queue from which the jobs come. */
type Source = ReaderEvents & Pick<ReaderParts, 'jobs' | 'records' | 'gate'>;

/** Copies the dying jobs of a partition to the dead letters. It never gives one up, and sends
 * erase markers back. */
export class DyingJobs {
  readonly #partition: Partition;
  readonly #source: Source;
  readonly #owner: PartitionOwner;
  readonly #deps: QueueDeps;
  readonly #retrier: QueueRetrier;
  readonly #dying: Job[] = [];
  /** The offsets of the markers that were sent back, some of which may be finished by now. */
  readonly #markers = new Set<number>();
  #isCopying = false;
  /** The most jobs of one copy. */
  #limit = DEAD_LETTERS_AT_A_TIME;

  constructor(partition: Partition, source: Source, owner: PartitionOwner, deps: QueueDeps) {
    this.#partition = partition;
    this.#source = source;
    this.#owner = owner;
    this.#deps = deps;
    this.#retrier = new QueueRetrier('its dead letters cannot be stored', deps, owner.signal);
  }

  get obstacle(): string {
    this.#forgetFinishedMarkers();
    const [offset] = this.#markers;
    if (this.#retrier.obstacle !== '' || offset === undefined) return this.#retrier.obstacle;
    return `workers keep failing the erase marker at offset ${offset}, and later events of its key wait; let them accept a job whose value is null`;
  }

  #forgetFinishedMarkers(): void {
    for (const offset of this.#markers)
      if (this.#source.jobs.jobAt(offset) === undefined) this.#markers.delete(offset);
  }

  /** The jobs must already be stored as dying. */
  add(jobs: readonly Job[]): void {
    for (const job of jobs) this.#dying.push(job);
    if (this.#dying.length > 0 && !this.#isCopying) this.#owner.run(this.#copy());
  }

  async #copy(): Promise<void> {
    this.#isCopying = true;
    this.#limit = DEAD_LETTERS_AT_A_TIME;
    while (this.#dying.length > 0 && !this.#owner.signal.aborted) {
      try {
        await this.#deps.copies.run(() => this.#copySome());
      } catch (error) {
        await this.#retrier.failed(error);
      }
    }
    this.#isCopying = false;
  }

  /** If it rejects, the jobs wait again. */
  async #copySome(): Promise<void> {
    if (this.#owner.signal.aborted) return;
    let jobs = this.#dying.splice(0, this.#limit);
    const { drops } = this.#source.jobs;
    const dropped = jobs.filter(({ offset }) => drops.has(offset));
    jobs = jobs.filter(({ offset }) => !drops.has(offset));
    for (const job of dropped) this.#source.dropped(job);
    try {
      const { offers, gone, unread } = await this.#source.records.find(jobs);
      const { erased } = await this.#source.gate.checkOffers(offers);
      const { markers = [], dead = [] } = Object.groupBy(
        offers.filter(({ job }) => !erased.has(job.offset)),
        ({ isMarker }) => (isMarker ? 'markers' : 'dead'),
      );
      if (this.#owner.signal.aborted) return;
      this.#forgetFinishedMarkers();
      for (const { job } of markers) this.#revive(job);
      // The stored errors of erased jobs must go, also while no dead letter can be written.
      this.#dying.unshift(...unread);
      this.#source.deleted(gone, 0);
      this.#source.erased(
        jobs.filter(({ offset }) => erased.has(offset)),
        0,
      );
      jobs = dead.map(({ job }) => job);
      if (dead.length > 0) await this.#appendDeadLetters(dead);
      if (this.#owner.signal.aborted) return;
      for (const job of jobs) this.#source.jobs.finish(job);
      this.#source.changed();
      this.#retrier.succeeded();
    } catch (error) {
      // One record that is too large must not hold up the others.
      if (error instanceof ApiError && error.error === Errors.MESSAGE_TOO_LARGE) {
        this.#limit = 1;
        // It may fit without its stack trace.
        if (jobs.length === 1) this.#source.jobs.setStack(jobs[0]!, '');
      }
      this.#dying.push(...jobs);
      throw error;
    }
  }

  /** A redriven marker would follow the later events of its key, and make a worker delete them. */
  #revive(job: Job): void {
    const { firstBackoffMs, maxBackoffMs } = this.#owner.queue;
    // Even without a back-off, a worker that always fails must not spin.
    const firstMs = Math.max(firstBackoffMs, MIN_RETRY_MS);
    const maxMs = Math.max(maxBackoffMs, MIN_RETRY_MS);
    const waitMs = backoffMs({ firstMs, maxMs }, job.failures - 1, this.#deps.random);
    this.#markers.add(job.offset);
    this.#source.jobs.revive(job, this.#deps.nowMs(), waitMs);
    this.#source.changed();
    this.#owner.wake();
  }

  #originAt(offset: number): Origin {
    const { topicId: ownId, topicPartition, log } = this.#partition;
    const topicId = originIdOf(this.#deps.replicas.image, ownId, topicPartition.partition, offset);
    const leaderEpoch = log.leaderEpochs.epochAt(offset as Offset);
    const hasEpoch = topicId === ownId && leaderEpoch >= 0;
    return { ...topicPartition, topicId, offset, leaderEpoch: hasEpoch ? leaderEpoch : undefined };
  }

  async #appendDeadLetters(offers: readonly Offer[]): Promise<void> {
    const { name, deadLetters } = this.#owner.queue;
    const builder = new BatchBuilder({ compression: Compression.none });
    const nowMs = this.#deps.clock.wallMs();
    const { partition } = this.#partition.topicPartition;
    for (const offer of offers) {
      const { job, origin = this.#originAt(job.offset) } = offer;
      builder.append(deadLetterOf(name, offer, job, origin, nowMs));
    }
    await this.#deps.appendDeadLetters(deadLetters, partition, builder.build());
    this.#deps.meters.outcomes.dead.add(offers.length);
  }
}
