import { Errors } from '../../../model/errors.ts';
import { mayBeginEpoch } from '../../../model/fingerprints.ts';
import { type Offset, offset, offsetAfter, type ProducerId } from '../../../model/ids.ts';
import type { Refusal } from '../../../model/refusal.ts';
import type { BatchView } from '../../../records/batch-view.ts';
import { readControlRecord } from '../../../records/control-batch.ts';

/**
 * How many batches of each producer the log remembers, to recognise repetitions (Kafka's limit).
 */
const REMEMBERED_BATCHES = 5;
const MAX_SEQUENCE = 2 ** 31 - 1;
/**
 * After this time without an append, a producer no longer repeats a batch. Clients give up after
 * two minutes by default (`delivery.timeout.ms`).
 */
export const RETRY_MS: number = 10 * 60_000;

/** A partition is crowded when producers that it cannot forget take this share of the limit. */
const CROWDED_SHARE = 0.8;

/** An appended batch of an idempotent producer. */
export interface RememberedBatch {
  readonly firstSequence: number;
  readonly lastSequence: number;
  readonly firstOffset: Offset;
  readonly lastOffset: Offset;
  /** The largest timestamp in the batch. */
  readonly timestampMs: number;
}

/** The state of an idempotent producer in a partition. */
export interface ProducerState {
  readonly id: ProducerId;
  epoch: number;
  /**
   * The newest batches of `epoch`, oldest first. Empty if the epoch has only a transaction marker.
   */
  batches: RememberedBatch[];
  /** The epoch of the transaction coordinator that wrote the last marker; -1 if there is none. */
  coordinatorEpoch: number;
  /** The first offset of the open transaction; -1 if none is open. */
  currentTxnFirstOffset: number;
  /**
   * The wall clock time of this broker's last append for the producer, used for expiry. With the
   * timestamps of records, a producer that copies old data would expire at once.
   */
  lastAppendMs: number;
  /**
   * The producer's last transaction marker, if this process wrote it as the leader. It is in no
   * snapshot.
   */
  ledMarker?: LedMarker | undefined;
  /** The id under which a coordinator has vouched for it to this process. It is in no snapshot. */
  transactionalId?: string;
}

export interface LedMarker {
  readonly offset: Offset;
  /** Where the decision that the marker carries out stands in the log of its coordinator. */
  readonly decisionOffset: number;
}

/** The header fields of a batch that the checks need. */
export interface ProducerBatch {
  readonly producerId: ProducerId;
  readonly producerEpoch: number;
  readonly baseSequence: number;
  readonly lastSequence: number;
  readonly maxTimestamp: number;
  readonly isTransactional: boolean;
}

/**
 * The idempotent producers of one partition, with Kafka's rules (ProducerStateManager). A
 * repetition of one of the last five batches is recognised. A gap or an older repetition is
 * refused. A newer producer epoch fences the older one and starts at sequence 0, or at a
 * fingerprint (`model/fingerprints.ts`). The state can be rebuilt from the log.
 *
 * At the limit, a new producer replaces the one that has been idle longest, unless that one may
 * still repeat a batch.
 */
export class ProducerStates {
  readonly #limit: number;
  /** In the order of their last appends, oldest first. */
  readonly #states = new Map<ProducerId, ProducerState>();

  /** @param limit the most producers that are remembered */
  constructor(limit: number) {
    this.#limit = limit;
  }

  get size(): number {
    return this.#states.size;
  }

  get(id: ProducerId): ProducerState | undefined {
    return this.#states.get(id);
  }

  all(): Iterable<ProducerState> {
    return this.#states.values();
  }

  /**
   * Checks a batch of a client. Returns `null` if it may be appended, or the remembered batch if it
   * is a repetition.
   */
  check(batch: ProducerBatch, nowMs: number): RememberedBatch | Refusal | null {
    const state = this.#states.get(batch.producerId);
    if (state === undefined) return this.#checkUnknown(nowMs);
    if (batch.producerEpoch < state.epoch) {
      const detail = `producer ${state.id} has epoch ${state.epoch} here, the batch has ${batch.producerEpoch}`;
      return { error: Errors.INVALID_PRODUCER_EPOCH, detail };
    }
    // No coordinator checks a plain batch. With a newer epoch it would fence the producer and its
    // markers.
    const hasTransactions = state.currentTxnFirstOffset >= 0 || state.coordinatorEpoch >= 0;
    if (hasTransactions && !batch.isTransactional) {
      const detail = `producer ${state.id} writes in transactions, the batch is not part of one`;
      return { error: Errors.INVALID_TXN_STATE, detail };
    }
    if (batch.producerEpoch > state.epoch) {
      if (mayBeginEpoch(batch.baseSequence)) return null;
      const detail = `producer ${state.id} begins epoch ${batch.producerEpoch} with sequence ${batch.baseSequence}, it must begin with 0`;
      return { error: Errors.OUT_OF_ORDER_SEQUENCE_NUMBER, detail };
    }
    for (const known of state.batches) {
      if (known.firstSequence === batch.baseSequence && known.lastSequence === batch.lastSequence) {
        return known;
      }
    }
    const last = state.batches.at(-1)?.lastSequence ?? -1;
    const expected = last === MAX_SEQUENCE ? 0 : last + 1;
    if (batch.baseSequence !== expected) {
      const detail = `producer ${state.id} sent sequence ${batch.baseSequence}, the next is ${expected}`;
      return { error: Errors.OUT_OF_ORDER_SEQUENCE_NUMBER, detail };
    }
    return null;
  }

  /**
   * Takes in any batch of the log. Throws `CorruptError` for a bad transaction marker.
   *
   * @param at its base offset, if the batch does not carry it yet
   */
  apply(batch: BatchView, nowMs: number, at?: Offset): void {
    if (!batch.hasProducer) return;
    if (!batch.isControl) {
      const firstOffset = at ?? batch.baseOffset;
      this.append(batch, firstOffset, offsetAfter(firstOffset, batch.lastOffsetDelta), nowMs);
      return;
    }
    const record = readControlRecord(batch);
    if (record?.type === 'abort' || record?.type === 'commit') {
      this.appendMarker(batch, record.coordinatorEpoch, nowMs);
    }
  }

  /** Records a batch with records of an idempotent producer. */
  append(batch: ProducerBatch, firstOffset: Offset, lastOffset: Offset, nowMs: number): void {
    const state = this.#open(batch.producerId, batch.producerEpoch, nowMs);
    state.batches.push({
      firstSequence: batch.baseSequence,
      lastSequence: batch.lastSequence,
      firstOffset,
      lastOffset,
      timestampMs: batch.maxTimestamp,
    });
    if (state.batches.length > REMEMBERED_BATCHES) state.batches.shift();
    if (batch.isTransactional && state.currentTxnFirstOffset < 0) {
      state.currentTxnFirstOffset = firstOffset;
    }
  }

  /** Records a transaction marker, which ends the open transaction. */
  appendMarker(
    batch: { readonly producerId: ProducerId; readonly producerEpoch: number },
    coordinatorEpoch: number,
    nowMs: number,
  ): void {
    const state = this.#open(batch.producerId, batch.producerEpoch, nowMs);
    state.currentTxnFirstOffset = -1;
    state.coordinatorEpoch = coordinatorEpoch;
    state.ledMarker = undefined;
  }

  /** Restores a saved state. States must be restored in the order of their last appends. */
  restore(state: ProducerState): void {
    this.#states.set(state.id, state);
  }

  /** Copies the states of some producers for `rollBack`. */
  copyOf(ids: readonly ProducerId[]): ReadonlyMap<ProducerId, ProducerState | undefined> {
    const copies = new Map<ProducerId, ProducerState | undefined>();
    for (const id of ids) {
      const state = this.#states.get(id);
      copies.set(id, state === undefined ? undefined : { ...state, batches: [...state.batches] });
    }
    return copies;
  }

  /** Restores the states that `copyOf` copied. */
  rollBack(copies: ReadonlyMap<ProducerId, ProducerState | undefined>): void {
    for (const [id, state] of copies) {
      if (state === undefined) this.#states.delete(id);
      else this.#states.set(id, state);
    }
  }

  /** Removes producers that have appended nothing since `beforeMs` and have no open transaction. */
  expire(beforeMs: number): void {
    for (const [id, state] of this.#states) {
      if (state.lastAppendMs < beforeMs && state.currentTxnFirstOffset < 0) this.#states.delete(id);
    }
  }

  /** Whether new producers will soon be refused, because so many may still repeat a batch. */
  isCrowded(nowMs: number): boolean {
    const crowd = this.#limit * CROWDED_SHARE;
    if (this.#states.size < crowd) return false;
    let count = 0;
    for (const state of this.#states.values()) if (!isDone(state, nowMs)) count++;
    return count >= crowd;
  }

  /**
   * Accepts any first sequence from an unknown producer, as its state may have expired. Refuses it
   * if no other producer can be forgotten.
   */
  #checkUnknown(nowMs: number): Refusal | null {
    if (this.#states.size < this.#limit || this.#idlest(nowMs) !== undefined) return null;
    const minutes = RETRY_MS / 60_000;
    const detail = `${this.#limit} producers, as many as the partition may remember (log.producer.ids.max), have appended to it within ${minutes} minutes; retry later`;
    return { error: Errors.BROKER_OVERLOADED, detail };
  }

  /** The producer that has been idle longest, if it can be forgotten. */
  #idlest(nowMs: number): ProducerId | undefined {
    for (const [id, state] of this.#states) {
      if (isDone(state, nowMs)) return id;
      // All later producers in the map have appended more recently.
      if (state.currentTxnFirstOffset < 0) return undefined;
    }
    return undefined;
  }

  #open(id: ProducerId, epoch: number, nowMs: number): ProducerState {
    let state = this.#states.get(id);
    if (state === undefined) {
      const idlest = this.#states.size < this.#limit ? undefined : this.#idlest(nowMs);
      if (idlest !== undefined) this.#states.delete(idlest);
      state = {
        id,
        epoch,
        batches: [],
        coordinatorEpoch: -1,
        currentTxnFirstOffset: -1,
        lastAppendMs: nowMs,
      };
    } else if (epoch !== state.epoch) {
      state.epoch = epoch;
      state.batches = [];
    }
    state.lastAppendMs = nowMs;
    // Moves the producer to the end of the map.
    this.#states.delete(id);
    this.#states.set(id, state);
    return state;
  }
}

/**
 * Whether the producer can be forgotten: it no longer repeats batches and has no open transaction.
 */
const isDone = (state: ProducerState, nowMs: number): boolean =>
  state.lastAppendMs <= nowMs - RETRY_MS && state.currentTxnFirstOffset < 0;

/** The sequence `delta` steps before `sequence`. Sequences wrap from 2^31-1 to 0. */
export function sequenceBefore(sequence: number, delta: number): number {
  return sequence >= delta ? sequence - delta : sequence + (MAX_SEQUENCE + 1) - delta;
}

/** The offset of the first record of a batch. */
export const firstOffsetOf = (lastOffset: number, delta: number): Offset =>
  offset(lastOffset - delta);
