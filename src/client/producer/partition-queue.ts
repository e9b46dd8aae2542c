import { assert } from '../../base/model/assert.ts';
import { KEYS_MOVED } from '../../base/model/errors.ts';
import { VarveError } from '../errors.ts';
import type { ProduceReaction } from './produce-reactions.ts';
import {
  nextEpoch,
  type ProducerBatch,
  type ProducerIdentity,
  sequenceAfter,
} from './producer-batch.ts';

export interface PartitionQueueSettings {
  readonly isIdempotent: boolean;
  readonly lingerMs: number;
  readonly deliveryTimeoutMs: number;
  /**
   * Batches from the oldest without a response to the newest sent: a broker recognises the last
   * five.
   */
  readonly maxInFlight: number;
}

/** The response of a broker, or how an attempt ended without one. */
export interface Refusal {
  readonly error: VarveError;
  readonly reaction: ProduceReaction;
  readonly mayBeStored: boolean;
  /** Monotonic time in ms before which the partition sends nothing. */
  readonly retryAtMs: number;
}

/** Where a batch was stored. */
export interface StoredAt {
  /** -1 if the broker no longer knows. */
  readonly baseOffset: number;
  /** -1 if the records keep their own times. */
  readonly logAppendTimeMs: number;
}

/** Why a batch may go before it is full or has lingered. */
export interface SendUrgency {
  /** All that is there must go: the producer is flushed or closed. */
  readonly isFlushing: boolean;
  /** The leader has no request in flight, so lingering would only cost time. */
  readonly leaderIsIdle: boolean;
  /** The leader has so much in flight that a batch would queue there. Here it can still grow. */
  readonly leaderIsBusy: boolean;
}

/**
 * A broker accepts any first sequence from an unknown producer, and forgets idle producers. After
 * this idle time the first batch is sent alone, or a second one could be stored before it.
 */
const BROKER_REMEMBERS_MS = 60_000;
const FIRST_CAPACITY_BYTES = 4096;
/**
 * By this share of the delivery timeout a record may be given up early, as it has joined an older
 * batch, or late, as its batch has only just been sent. Without the second, a producer whose records
 * all wait nearly their whole time for space would end each with an unknown outcome.
 */
const TOLERANCE = 1 / 20;

/**
 * The batches of one partition, and the rules that prevent duplicates and reordering. Pure.
 *
 *     waiting ──take──▶ sent (in flight ◀─▶ to be sent again) ──▶ settled
 *
 * 1. Batches get their sequences in order, when first sent, and are sent in that order.
 * 2. After a failure nothing is sent until all batches in flight are answered. The remaining
 *    ones are then resent in order with the same sequences.
 * 3. A batch that fails for good leaves a gap in the sequences. Later batches are renumbered
 *    under the next epoch, which also makes brokers refuse late copies of the old epoch. A batch
 *    that may be stored is never renumbered: it fails with OUTCOME_UNKNOWN.
 * 4. From the oldest unanswered batch on, at most as many are sent as a broker remembers.
 * 5. Until an epoch has its first acknowledgement, only one batch is in flight.
 *
 * In a transaction a batch that fails for good takes all others with it, as the transaction is
 * aborted then. So no outcome is unknown. Rule 5 is not needed: the broker insists on sequence 0.
 */
export class PartitionQueue {
  readonly topic: string;
  readonly partition: number;
  readonly #settings: PartitionQueueSettings;
  /** Batches that have a sequence, oldest first. */
  readonly #sent: ProducerBatch[] = [];
  /** Oldest first; only the last may still take records. */
  readonly #waiting: ProducerBatch[] = [];
  #inFlightCount = 0;
  #lastBatchBytes = FIRST_CAPACITY_BYTES;
  /** The next step once no batch is in flight any more. */
  #pending: 'nothing' | 'resend' | 'renumber' = 'nothing';
  #identity: ProducerIdentity | undefined;
  #nextSequence = 0;
  /** How many batches were given a sequence. */
  #ordinal = 0;
  /** When a batch of this identity was last stored; in the far past if none was. */
  #storedMs = Number.NEGATIVE_INFINITY;
  #retryAtMs = Number.NEGATIVE_INFINITY;
  #attempts = 0;
  #lastError: VarveError | undefined;
  /** A producer id whose epochs this partition has used up. */
  #retiredId = -1;
  /** Shared until the next batch, as thousands of records may wait for hundreds of batches. */
  #allSettled: Promise<unknown> | undefined;

  constructor(topic: string, partition: number, settings: PartitionQueueSettings) {
    this.topic = topic;
    this.partition = partition;
    this.#settings = settings;
  }

  get isEmpty(): boolean {
    return this.#sent.length === 0 && this.#waiting.length === 0;
  }

  /** Consecutive failed attempts. */
  get attempts(): number {
    return this.#attempts;
  }

  /** The size of the previous batch, which is the initial capacity of the next. */
  get lastBatchBytes(): number {
    return this.#waiting.at(-1)?.plainBytes ?? this.#lastBatchBytes;
  }

  get plainBytes(): number {
    let bytes = 0;
    for (const batches of [this.#sent, this.#waiting])
      for (const batch of batches) bytes += batch.plainBytes;
    return bytes;
  }

  /** Whether something has kept it from sending since a batch was last stored. */
  get isFailing(): boolean {
    return this.#lastError !== undefined;
  }

  /** When the open batch must take no more records; infinite if there is none. */
  get closesAtMs(): number {
    const { deliveryTimeoutMs, lingerMs } = this.#settings;
    const createdMs = this.open?.place.createdMs ?? Number.POSITIVE_INFINITY;
    return createdMs + Math.max(lingerMs, deliveryTimeoutMs * TOLERANCE);
  }

  /** Resolves when the present batches are stored or have failed. */
  settled(): Promise<unknown> {
    this.#allSettled ??= Promise.allSettled(
      [...this.#sent, ...this.#waiting].map(({ outcome }) => outcome),
    );
    return this.#allSettled;
  }

  get needsProducerId(): boolean {
    return this.#settings.isIdempotent && this.#identity === undefined;
  }

  /** The producer id and epoch in use. */
  get identity(): ProducerIdentity | undefined {
    return this.#identity;
  }

  /** The batch that takes records now, if there is one. */
  get open(): ProducerBatch | undefined {
    const last = this.#waiting.at(-1);
    return last === undefined || last.isSealed ? undefined : last;
  }

  add(batch: ProducerBatch): void {
    assert(this.open === undefined, 'a partition has one open batch');
    this.#allSettled = undefined;
    this.#waiting.push(batch);
  }

  /** Sets the producer id. False if this queue has retired that id and needs another. */
  adopt(identity: ProducerIdentity): boolean {
    assert(
      this.needsProducerId && this.#sent.length === 0,
      'an identity is taken when none is there',
    );
    if (identity.id === this.#retiredId) return false;
    this.#begin(identity);
    return true;
  }

  /** The batches belong to the transaction of this epoch. Its sequences begin at 0. */
  enter(transaction: ProducerIdentity): void {
    if (this.#identity === transaction) return;
    assert(this.#sent.length === 0, 'a transaction ends when its batches are settled');
    this.#begin(transaction);
  }

  /** Records why nothing can be sent. Batches that time out report this error. */
  blame(error: VarveError): void {
    this.#lastError = error;
  }

  /** The batch to send now, if there is one; `take` says that it is being sent. */
  next(nowMs: number, urgency: SendUrgency): ProducerBatch | undefined {
    if (nowMs < this.#retryAtMs || this.needsProducerId || this.#pending !== 'nothing') {
      return undefined;
    }
    if (this.#inFlightCount < this.#sent.length) {
      const isFull = this.#inFlightCount >= this.#settings.maxInFlight;
      const isAlone = this.#inFlightCount === 0;
      const isNext = isAlone || (!isFull && this.#isRemembered(nowMs));
      return isNext ? this.#sent[this.#inFlightCount] : undefined;
    }
    const first = this.#waiting[0];
    if (first === undefined || !this.#mayPipeline(nowMs)) return undefined;
    const isDue = nowMs >= first.place.createdMs + this.#settings.lingerMs;
    const { isFlushing, leaderIsIdle, leaderIsBusy } = urgency;
    const isReady = first.isSealed || isFlushing || leaderIsIdle || (isDue && !leaderIsBusy);
    return isReady ? first : undefined;
  }

  /**
   * The batch that `next` gave is being sent; its sequence is fixed and it takes no more records.
   */
  take(batch: ProducerBatch, nowMs: number): void {
    batch.sentMs ??= nowMs;
    if (batch === this.#waiting[0]) {
      this.#waiting.shift();
      batch.seal();
      this.#lastBatchBytes = batch.plainBytes;
      batch.ordinal = this.#ordinal++;
      if (this.#settings.isIdempotent) {
        batch.baseSequence = this.#nextSequence;
        this.#nextSequence = sequenceAfter(this.#nextSequence, batch.recordCount);
      }
      this.#sent.push(batch);
    }
    assert(batch === this.#sent[this.#inFlightCount], 'batches are sent in order');
    batch.isInFlight = true;
    this.#inFlightCount++;
  }

  /** The batch was stored. */
  stored(batch: ProducerBatch, at: StoredAt, nowMs: number): void {
    if (!this.#landed(batch)) return;
    const index = this.#sent.indexOf(batch);
    for (let i = 0; i < index; i++) this.#sent[i]!.wasOvertaken = true;
    this.#sent.splice(index, 1);
    this.#storedMs = nowMs;
    this.#attempts = 0;
    this.#lastError = undefined;
    batch.succeed(at.baseOffset, at.logAppendTimeMs);
    this.#settle();
  }

  /** The batch was not stored, or its outcome is unknown. */
  refused(batch: ProducerBatch, refusal: Refusal): void {
    if (!this.#landed(batch)) return;
    batch.mayBeStored ||= refusal.mayBeStored;
    // No batch is stored after a gap, so the later ones are out of doubt, too.
    if (refusal.error.reason === KEYS_MOVED.reason)
      for (const each of this.#sent.slice(this.#sent.indexOf(batch))) each.mayBeStored = false;
    this.#lastError = refusal.error;
    // Splitting takes many responses, and none of them means that the broker is in trouble.
    if (refusal.reaction !== 'split') this.#attempts++;
    this.#retryAtMs = Math.max(this.#retryAtMs, refusal.retryAtMs);
    this.#await('resend');
    switch (refusal.reaction) {
      case 'sequence':
        this.#outOfSequence(batch, refusal.error);
        break;
      case 'split':
        this.#split(batch, refusal.error);
        break;
      case 'fail':
        this.#giveUp(batch, refusal.error);
        break;
      default:
        break;
    }
    this.#settle();
  }

  /** Fails batches older than the delivery timeout. Returns the time of the next expiry. */
  expire(nowMs: number): number {
    for (let first = this.#sent[0]; first !== undefined && this.#expiryOf(first) <= nowMs;) {
      // A response that still comes is ignored: the batch is settled then.
      if (first.isInFlight) {
        first.mayBeStored = true;
        first.isInFlight = false;
        this.#inFlightCount--;
      }
      this.#giveUp(first, this.#timedOut());
      first = this.#sent[0];
    }
    this.#settle();
    for (let first = this.#waiting[0]; first !== undefined && this.#expiryOf(first) <= nowMs;) {
      this.#waiting.shift();
      first.fail(this.#timedOut());
      first = this.#waiting[0];
    }
    return this.expiresAtMs;
  }

  /** When the oldest batch is to be given up; infinite if there is none. */
  get expiresAtMs(): number {
    return Math.min(this.#expiryOf(this.#sent[0]), this.#expiryOf(this.#waiting[0]));
  }

  /** When time alone may change the result of `next`; infinite if never. */
  wakeAtMs(nowMs: number): number {
    if (this.isEmpty || this.#pending !== 'nothing') return Number.POSITIVE_INFINITY;
    if (nowMs < this.#retryAtMs) return this.#retryAtMs;
    const first = this.#waiting[0];
    if (first === undefined || first.isSealed) return Number.POSITIVE_INFINITY;
    const dueMs = first.place.createdMs + this.#settings.lingerMs;
    return nowMs < dueMs ? dueMs : Number.POSITIVE_INFINITY;
  }

  /** Fails all batches. Those that may be stored fail with OUTCOME_UNKNOWN. */
  failAll(error: VarveError): void {
    const given = [...this.#sent.splice(0), ...this.#waiting.splice(0)];
    const hadSent = given.some((batch) => batch.baseSequence >= 0);
    this.#inFlightCount = 0;
    for (const batch of given) {
      const isUnknown = (batch.isInFlight || batch.mayBeStored) && !this.#isInTransaction;
      batch.fail(isUnknown ? outcomeUnknown(batch, error) : error);
    }
    if (hadSent && !this.#isInTransaction) this.#renumber();
    this.#pending = 'nothing';
  }

  /** Whether this batch has routed keys, or follows an unsettled one that has. */
  hasRoutedKeysUpTo({ ordinal }: ProducerBatch): boolean {
    return this.#sent.some((each) => each.hasRoutedKeys && each.ordinal <= ordinal);
  }

  /**
   * Takes out all batches, once none is in flight or may be stored.
   *
   * @param isAnew the topic has another id, so no repeat can tell whether a batch is stored
   */
  withdraw(isAnew: boolean): ProducerBatch[] {
    if (this.#inFlightCount > 0) return [];
    const inDoubt = this.#sent.filter(({ mayBeStored }) => mayBeStored);
    if (!isAnew && inDoubt.length > 0) return [];
    for (const batch of inDoubt) if (!batch.isSettled) this.#giveUp(batch, madeAgain(this.topic));
    this.#settle();
    const [first] = this.#sent;
    const batches = [...this.#sent.splice(0), ...this.#waiting.splice(0)];
    // A transaction has one epoch, and its broker takes no batch after a gap.
    if (first !== undefined && this.#isInTransaction) this.#nextSequence = first.baseSequence;
    else if (first !== undefined) this.#renumber();
    this.#allSettled = this.#lastError = undefined;
    this.#retryAtMs = Number.NEGATIVE_INFINITY;
    return batches;
  }

  get #isInTransaction(): boolean {
    return this.#identity?.isTransactional === true;
  }

  #expiryOf(batch: ProducerBatch | undefined): number {
    if (batch === undefined) return Number.POSITIVE_INFINITY;
    const { deliveryTimeoutMs } = this.#settings;
    const { place, sentMs = place.createdMs } = batch;
    return Math.max(place.createdMs + deliveryTimeoutMs, sentMs + deliveryTimeoutMs * TOLERANCE);
  }

  #mayPipeline(nowMs: number): boolean {
    const oldest = this.#sent[0];
    if (oldest === undefined) return true;
    // Counts from the oldest unanswered batch: the broker must still recognise its retry.
    if (this.#ordinal - oldest.ordinal >= this.#settings.maxInFlight) return false;
    return this.#isRemembered(nowMs);
  }

  /** Whether the broker still knows this producer, and so refuses a batch after a gap. */
  #isRemembered(nowMs: number): boolean {
    if (this.#isInTransaction) return true;
    return !this.#settings.isIdempotent || nowMs - this.#storedMs < BROKER_REMEMBERS_MS;
  }

  /** False for the response to a batch that was given up meanwhile. */
  #landed(batch: ProducerBatch): boolean {
    if (batch.isSettled || !batch.isInFlight) return false;
    batch.isInFlight = false;
    this.#inFlightCount--;
    return true;
  }

  #outOfSequence(batch: ProducerBatch, error: VarveError): void {
    // The broker refuses a batch when the one before it is missing. The queue sends it again after
    // that one.
    if (batch !== this.#sent[0]) return;
    // If it were stored now, it would follow batches that were sent after it.
    if (batch.wasOvertaken || this.#isInTransaction) this.#giveUp(batch, error);
    else this.#await('renumber');
  }

  #split(batch: ProducerBatch, error: VarveError): void {
    if (batch.recordCount === 1) {
      this.#giveUp(batch, error);
      return;
    }
    this.#sent.splice(this.#sent.indexOf(batch), 1, ...batch.split());
  }

  #giveUp(batch: ProducerBatch, error: VarveError): void {
    if (this.#isInTransaction) {
      this.failAll(error);
      return;
    }
    this.#sent.splice(this.#sent.indexOf(batch), 1);
    if (this.#settings.isIdempotent) this.#await('renumber');
    batch.fail(batch.mayBeStored ? outcomeUnknown(batch, error) : error);
  }

  #timedOut(): VarveError {
    const { deliveryTimeoutMs } = this.#settings;
    const because = this.#lastError === undefined ? '' : `: ${this.#lastError.message}`;
    return new VarveError(
      'DELIVERY_TIMEOUT',
      `${this.topic}-${this.partition}: not delivered within ${deliveryTimeoutMs} ms (deliveryTimeoutMs)${because}`,
      { cause: this.#lastError, retriable: true },
    );
  }

  #await(step: 'resend' | 'renumber'): void {
    if (this.#pending !== 'renumber') this.#pending = step;
  }

  #settle(): void {
    if (this.#inFlightCount > 0) return;
    if (this.#pending === 'renumber') this.#renumber();
    this.#pending = 'nothing';
  }

  /** Nothing is in flight, and there is a gap in the sequences. */
  #renumber(): void {
    assert(this.#inFlightCount === 0, 'what is in flight keeps its sequence');
    const again: ProducerBatch[] = [];
    for (const batch of this.#sent.splice(0)) {
      // The broker may have stored an attempt and forgotten it since: the outcome is unknown.
      if (batch.mayBeStored) {
        const cause = this.#lastError ?? this.#timedOut();
        batch.fail(outcomeUnknown(batch, cause));
      } else {
        batch.baseSequence = -1;
        batch.wasOvertaken = false;
        again.push(batch);
      }
    }
    this.#waiting.unshift(...again);
    if (this.#identity === undefined) return;
    const next = nextEpoch(this.#identity);
    if (next === undefined) this.#retiredId = this.#identity.id;
    this.#identity = undefined;
    if (next !== undefined) this.#begin(next);
  }

  #begin(identity: ProducerIdentity): void {
    this.#identity = identity;
    this.#nextSequence = 0;
    this.#storedMs = Number.NEGATIVE_INFINITY;
  }
}

const madeAgain = (topic: string): VarveError =>
  new VarveError('STALE_METADATA', `topic ${topic} was deleted and created again`, {
    retriable: true,
  });

function outcomeUnknown(batch: ProducerBatch, cause: VarveError): VarveError {
  const { topic, partition } = batch.place;
  return new VarveError(
    'OUTCOME_UNKNOWN',
    `${batch.recordCount} records for ${topic}-${partition} may or may not be stored: sending them again may store them twice (${cause.message})`,
    { cause },
  );
}
