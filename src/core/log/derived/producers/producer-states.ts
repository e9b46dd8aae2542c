import { Errors } from '../../../../base/model/errors.ts';
import { mayBeginEpoch } from '../../../../base/model/fingerprints.ts';
import { type Offset, offsetAfter, type ProducerId } from '../../../../base/model/ids.ts';
import type { Refusal } from '../../../../base/model/refusal.ts';
import type { BatchView } from '../../../records/batch-view.ts';
import { readControlRecord } from '../../../records/control-batch.ts';
import {
  appendedAt,
  COORDINATOR_EPOCH,
  EPOCH,
  findBatch,
  hasTransactions,
  lastSequenceOf,
  MAX_SEQUENCE,
  type ProducerEntry,
  type RememberedBatch,
  TXN_FIRST_OFFSET,
  withBatch,
} from './producer-entry.ts';
import { ProducerTable } from './producer-table.ts';

/** The header fields of a batch that the checks need. */
export interface ProducerBatch {
  readonly producerId: ProducerId;
  readonly producerEpoch: number;
  readonly baseSequence: number;
  readonly lastSequence: number;
  readonly maxTimestamp: number;
  readonly isTransactional: boolean;
}

/** The batch may repeat one of a parked producer, which the caller should recall. */
export const MAY_BE_PARKED: Refusal = {
  error: Errors.BROKER_OVERLOADED,
  detail:
    'the broker lacks the memory for all recent producers (state.heap.bytes), and looks this one up on its disk; retry',
};

/**
 * The idempotent producers of one partition, with Kafka's rules (ProducerStateManager). A
 * repetition of one of the last five batches is recognised. A gap or an older repetition is
 * refused. A newer producer epoch fences the older one and starts at sequence 0, or at a
 * fingerprint (`model/fingerprints.ts`). The state can be rebuilt from the log.
 */
export class ProducerStates {
  readonly table: ProducerTable = new ProducerTable();
  /** See `ParkedProducers.mayHave`. */
  readonly mayBeParked: (id: ProducerId) => boolean;

  constructor(mayBeParked: (id: ProducerId) => boolean = () => false) {
    this.mayBeParked = mayBeParked;
  }

  /**
   * Checks a batch of a client. Returns `null` if it may be appended, or the remembered batch if it
   * is a repetition.
   */
  check(batch: ProducerBatch): RememberedBatch | Refusal | null {
    const { producerId: id } = batch;
    const entry = this.table.entry(id);
    // Any first sequence will do, as the producer may have expired.
    if (entry === undefined) return this.mayBeParked(id) ? MAY_BE_PARKED : null;
    const epoch = entry[EPOCH];
    if (batch.producerEpoch < epoch) {
      const detail = `producer ${id} has epoch ${epoch} here, the batch has ${batch.producerEpoch}`;
      return { error: Errors.INVALID_PRODUCER_EPOCH, detail };
    }
    // No coordinator checks a plain batch. With a newer epoch it would fence the producer and its
    // markers.
    if (hasTransactions(entry) && !batch.isTransactional) {
      const detail = `producer ${id} writes in transactions, the batch is not part of one`;
      return { error: Errors.INVALID_TXN_STATE, detail };
    }
    if (batch.producerEpoch > epoch) {
      if (mayBeginEpoch(batch.baseSequence)) return null;
      const detail = `producer ${id} begins epoch ${batch.producerEpoch} with sequence ${batch.baseSequence}, it must begin with 0`;
      return { error: Errors.OUT_OF_ORDER_SEQUENCE_NUMBER, detail };
    }
    const known = findBatch(entry, batch.baseSequence, batch.lastSequence);
    if (known !== undefined) return known;
    const last = lastSequenceOf(entry);
    const expected = last === MAX_SEQUENCE ? 0 : last + 1;
    if (batch.baseSequence !== expected) {
      if (this.mayBeParked(id)) return MAY_BE_PARKED;
      const detail = `producer ${id} sent sequence ${batch.baseSequence}, the next is ${expected}`;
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
    const { producerId, lastSequence, maxTimestamp: timestampMs } = batch;
    const entry = this.#open(producerId, batch.producerEpoch, nowMs);
    if (batch.isTransactional && entry[TXN_FIRST_OFFSET] < 0) entry[TXN_FIRST_OFFSET] = firstOffset;
    this.table.set(
      producerId,
      withBatch(entry, { lastSequence, firstOffset, lastOffset, timestampMs }),
    );
  }

  /** Records a transaction marker, which ends the open transaction. */
  appendMarker(
    batch: { readonly producerId: ProducerId; readonly producerEpoch: number },
    coordinatorEpoch: number,
    nowMs: number,
  ): void {
    const entry = this.#open(batch.producerId, batch.producerEpoch, nowMs);
    entry[TXN_FIRST_OFFSET] = -1;
    entry[COORDINATOR_EPOCH] = coordinatorEpoch;
    this.table.set(batch.producerId, entry);
    this.table.forgetMarker(batch.producerId);
  }

  /** States of their own with only these producers. */
  copyOf(ids: readonly ProducerId[]): ProducerStates {
    const copy = new ProducerStates(this.mayBeParked);
    for (const id of ids) {
      const entry = this.table.entry(id);
      if (entry !== undefined) copy.table.set(id, entry);
    }
    return copy;
  }

  /** A new entry, which is not in the table yet. */
  #open(id: ProducerId, epoch: number, nowMs: number): ProducerEntry {
    const entry = this.table.entry(id);
    if (entry === undefined) return [epoch, -1, -1, nowMs];
    if (epoch !== entry[EPOCH])
      return [epoch, entry[COORDINATOR_EPOCH], entry[TXN_FIRST_OFFSET], nowMs];
    return appendedAt(entry, nowMs);
  }
}
