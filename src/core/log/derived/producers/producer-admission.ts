import { Errors } from '../../../../base/model/errors.ts';
import { type Offset, offsetAfter, type ProducerId } from '../../../../base/model/ids.ts';
import type { Refusal } from '../../../../base/model/refusal.ts';
import type { BatchView } from '../../../records/batch-view.ts';
import type { RememberedBatch } from './producer-entry.ts';
import type { ProducerStates } from './producer-states.ts';

/** The stored batches that an append repeats. */
export interface Repetition {
  readonly first: RememberedBatch;
  readonly last: RememberedBatch;
}

/**
 * Checks the batches of an append against the states of their producers, which it leaves as they
 * were. Returns `null` if they may be appended at `baseOffset`. An append with both repeated and
 * new batches is refused, because a producer must repeat exactly what it sent together.
 */
export function admitBatches(
  states: ProducerStates,
  batches: readonly BatchView[],
  baseOffset: Offset,
  nowMs: number,
): Repetition | Refusal | null {
  // A batch may continue an earlier one of the append, so several batches are applied on trial.
  const trial = batches.length > 1 ? states.copyOf(producersOf(batches)) : null;
  let first: RememberedBatch | null = null;
  let last: RememberedBatch | null = null;
  let refusal: Refusal | null = null;
  let admitted = 0;
  let at = baseOffset;
  for (const batch of batches) {
    const verdict = batch.hasProducer ? (trial ?? states).check(batch) : null;
    if (verdict === null) {
      admitted++;
      trial?.apply(batch, nowMs, at);
    } else if ('error' in verdict) {
      refusal = verdict;
      break;
    } else {
      first ??= verdict;
      last = verdict;
    }
    at = offsetAfter(at, batch.lastOffsetDelta + 1);
  }
  if (refusal !== null || first === null) return refusal;
  if (admitted === 0) return { first, last: last! };
  const detail = 'the append repeats batches and has new ones; repeat what was appended together';
  return { error: Errors.OUT_OF_ORDER_SEQUENCE_NUMBER, detail };
}

/** A coordinator never repeats a batch, so its batches have no sequences to check. */
export function admitCoordinated(
  states: ProducerStates,
  batches: readonly BatchView[],
): Refusal | null {
  for (const batch of batches) {
    const epoch = states.table.get(batch.producerId)?.epoch ?? -1;
    if (!batch.hasProducer || batch.producerEpoch >= epoch) continue;
    const detail = `producer ${batch.producerId} has epoch ${epoch} here, the batch has ${batch.producerEpoch}`;
    return { error: Errors.INVALID_PRODUCER_EPOCH, detail };
  }
  return null;
}

export function producersOf(batches: readonly BatchView[]): ProducerId[] {
  const ids: ProducerId[] = [];
  for (const batch of batches) if (batch.hasProducer) ids.push(batch.producerId);
  return ids;
}
