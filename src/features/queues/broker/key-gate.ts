import { Alarm } from '../../../base/env/alarm.ts';
import { skippedRateMs } from '../../../base/env/test-time.ts';
import type { KeyLimits } from '../../../core/metadata/metadata-records.ts';
import { controlsOf } from '../../../core/metadata/queues.ts';
import { keyHashOf } from '../rules/busy-key.ts';
import { type Job, KEYLESS } from '../rules/job-chunks.ts';
import type { PartitionJobs } from '../rules/partition-jobs.ts';
import type { Offer } from './job-records.ts';
import type { PartitionMemory } from './partition-memory.ts';
import type { PartitionOwner, QueueDeps } from './queue-deps.ts';

/** A job from before `perKey`, or from a backup, has no hash until its record is read. */
const hashOf = (job: Job, key: Uint8Array | undefined): number =>
  job.keyHash ?? job.startedKeyHash ?? (key === undefined ? KEYLESS : keyHashOf(key));

/** Applies a queue's `perKey` to one partition: it gives the throttle its limits and its time. */
export class KeyGate {
  readonly #jobs: PartitionJobs;
  readonly #memory: PartitionMemory;
  readonly #owner: PartitionOwner;
  readonly #deps: QueueDeps;
  #limits: KeyLimits | undefined;
  readonly #alarm: Alarm;

  constructor(
    jobs: PartitionJobs,
    memory: PartitionMemory,
    owner: PartitionOwner,
    deps: QueueDeps,
  ) {
    this.#jobs = jobs;
    this.#memory = memory;
    this.#owner = owner;
    this.#deps = deps;
    const ring = (): void => {
      this.releaseReady();
      owner.wake();
    };
    this.#alarm = new Alarm(deps, ring, { firesOnSkip: true });
    owner.signal.addEventListener('abort', () => this.#alarm.cancel());
  }

  get applies(): boolean {
    return this.#limits !== undefined;
  }

  /** Takes over the queue's current `perKey`. */
  follow(): void {
    const { perKey } = controlsOf(this.#owner.queue);
    if (perKey === this.#limits) return;
    this.#limits = perKey;
    this.#jobs.limitKeys(perKey, this.#nowMs);
    this.#memory.charge();
  }

  /** Keeps a taken job if its key may not start one now. It comes back with a later read. */
  holds(job: Job, key?: Uint8Array): boolean {
    return this.#jobs.throttle?.holds(job, hashOf(job, key), this.#nowMs) ?? false;
  }

  /** A worker gets the job. */
  start({ job, record, isMarker }: Offer): void {
    const jobs = this.#jobs;
    if (jobs.throttle === undefined) return;
    const hash = hashOf(job, record.key);
    if (hash !== KEYLESS) {
      job.startedKeyHash = hash;
      jobs.throttle.start(job, hash, this.#nowMs);
    }
    const keepsOrder = isMarker || (this.#owner.queue.ordersKeys && hash !== KEYLESS);
    // In a full partition the job keeps its key, so its successor takes its place.
    if (job.keyHash !== undefined && !keepsOrder && this.#memory.mayAddJob()) jobs.passCursor(job);
  }

  /** See `KeyThrottle.refund`. */
  refund(job: Job): void {
    this.#jobs.throttle?.refund(job, this.#nowMs);
  }

  /** Lets the held jobs go whose time has come, and wakes the queue for the next. */
  releaseReady(): void {
    const { throttle } = this.#jobs;
    if (throttle === undefined) return;
    const nowMs = this.#nowMs;
    const { bytes } = throttle;
    for (const job of throttle.takeReady(nowMs)) this.#jobs.release(job);
    if (throttle.bytes < bytes) this.#memory.charge();
    this.#alarm.ringBy(throttle.nextCheckMs - skippedRateMs(this.#deps.clock));
  }

  get #nowMs(): number {
    return this.#deps.clock.monotonicMs() + skippedRateMs(this.#deps.clock);
  }
}
