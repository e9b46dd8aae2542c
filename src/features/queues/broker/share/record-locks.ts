import { type Refusal, refuse } from '../../../../base/model/refusal.ts';
import {
  type Acknowledgement,
  AcknowledgeType,
} from '../../../../base/rpc/generated/varve/v1/queue.codec.ts';
import { isSuspect, type Job } from '../../rules/job-chunks.ts';
import type { QueuePartition } from '../queue-partition.ts';
import { CHECKS_PER_LOCK } from '../worker.ts';
import { type AcknowledgedRange, ShareOutcome } from './share-messages.ts';

const verdictOf = (type: number, error: string): Acknowledgement => ({
  deliveryId: 0,
  type,
  error,
  delayMs: undefined,
  crashed: false,
  skipped: false,
});

const VERDICTS = new Map<number, Acknowledgement>([
  [ShareOutcome.gap, verdictOf(AcknowledgeType.reject, 'the share consumer has found no record')],
  [ShareOutcome.accept, verdictOf(AcknowledgeType.accept, '')],
  [ShareOutcome.release, verdictOf(AcknowledgeType.retry, 'the share consumer has released it')],
  [ShareOutcome.reject, verdictOf(AcknowledgeType.reject, 'the share consumer has rejected it')],
]);

/** The jobs of one partition that one share session holds. Each has a lock of its own. */
export class RecordLocks {
  readonly partition: QueuePartition;
  /** By offset. A lock keeps the length that the queue had when it began. */
  readonly #held = new Map<number, { readonly job: Job; lockMs: number; passedMs: number }>();
  #suspect: Job | undefined;
  /** Tell requests that wait for a save how it has ended. */
  readonly #unconfirmed = new Set<(refusal?: Refusal) => void>();

  constructor(partition: QueuePartition) {
    this.partition = partition;
  }

  get size(): number {
    return this.#held.size;
  }

  get hasSuspect(): boolean {
    return this.#suspect !== undefined;
  }

  jobs(): IteratorObject<Job> {
    return this.#held.values().map(({ job }) => job);
  }

  add(job: Job): void {
    this.#held.set(job.offset, { job, lockMs: this.partition.lockMs, passedMs: 0 });
    if (!isSuspect(job)) return;
    this.#suspect = job;
    job.maxSuspects = 1;
  }

  /**
   * Carries out all outcomes or none, as Kafka does. Resolves when they are stored, or with the
   * reason why not.
   */
  acknowledge(ranges: readonly AcknowledgedRange[]): Promise<Refusal | undefined> {
    for (const { firstOffset, lastOffset } of ranges) {
      for (let offset = firstOffset; offset <= lastOffset; offset++)
        if (!this.#held.has(offset)) return Promise.resolve(notLocked(offset));
    }
    const { promise, resolve } = Promise.withResolvers<Refusal | undefined>();
    let unsaved = 0;
    const onSaved = (): void => {
      if (--unsaved === 0 && this.#unconfirmed.delete(resolve)) resolve(undefined);
    };
    for (const { firstOffset, lastOffset, acknowledgeTypes: types } of ranges) {
      for (let offset = firstOffset; offset <= lastOffset; offset++) {
        const lock = this.#held.get(offset);
        // A range may begin where the one before it has ended.
        if (lock === undefined) continue;
        const verdict = VERDICTS.get(types[offset - firstOffset] ?? types[0]!);
        if (verdict === undefined) {
          lock.passedMs = 0;
          continue;
        }
        unsaved++;
        this.partition.acknowledge(this.#unlock(lock.job), verdict, onSaved);
      }
    }
    if (unsaved === 0) resolve(undefined);
    else this.#unconfirmed.add(resolve);
    return promise;
  }

  check(lockMs: number): void {
    const { size } = this;
    for (const lock of this.#held.values()) {
      lock.lockMs = Math.max(lock.lockMs, lockMs);
      lock.passedMs += lockMs / CHECKS_PER_LOCK;
      if (lock.passedMs <= lock.lockMs) continue;
      const loss = `its lock has expired after ${lock.lockMs} ms`;
      this.partition.lose(this.#unlock(lock.job), loss, size);
    }
  }

  /** @param loss why the member is gone; without it the attempts do not count */
  giveBack(loss?: string): void {
    const { size } = this;
    for (const { job } of this.#held.values()) {
      if (loss === undefined) this.partition.release(this.#unlock(job));
      else this.partition.lose(this.#unlock(job), loss, size);
    }
  }

  /** The outcomes that are not stored yet may never be. */
  abandon(refusal: Refusal): void {
    for (const tell of this.#unconfirmed) tell(refusal);
    this.#unconfirmed.clear();
  }

  #unlock(job: Job): Job {
    this.#held.delete(job.offset);
    if (job === this.#suspect) this.#suspect = undefined;
    return job;
  }
}

export const notLocked = (offset: number): Refusal =>
  refuse(
    'INVALID_RECORD_STATE',
    `the member does not hold offset ${offset}: it is acknowledged, its lock has expired, or its leader has changed`,
  );

/** Why a member may not send these ranges; undefined if it may. */
export function checkRanges(
  ranges: readonly AcknowledgedRange[],
  isRenewal: boolean,
): Refusal | undefined {
  const highest = isRenewal ? ShareOutcome.renew : ShareOutcome.reject;
  let end = 0;
  for (const { firstOffset, lastOffset, acknowledgeTypes: types } of ranges) {
    const invalid = (rule: string): Refusal =>
      refuse('INVALID_REQUEST', `offsets ${firstOffset} to ${lastOffset}: ${rule}`);
    if (firstOffset < end || lastOffset < firstOffset)
      return invalid('acknowledged offsets must ascend from 0');
    if (types.length !== 1 && types.length !== lastOffset - firstOffset + 1)
      return invalid(`give one acknowledge type for all or one for each, not ${types.length}`);
    if (types.some((type) => type < 0 || type > highest))
      return invalid(`the acknowledge types of this request must be from 0 to ${highest}`);
    end = lastOffset;
  }
  return undefined;
}
