import { describe, expect, it } from 'vitest';
import { offset, producerId } from '../../../../../../src/base/model/ids.ts';
import { sequenceBefore } from '../../../../../../src/core/log/derived/producers/producer-entry.ts';
import {
  type ProducerBatch,
  ProducerStates,
} from '../../../../../../src/core/log/derived/producers/producer-states.ts';
import { RETRY_MS } from '../../../../../../src/core/log/derived/producers/producer-table.ts';

const id = producerId(7);

interface Sent {
  readonly epoch?: number;
  readonly sequence: number;
  readonly count?: number;
  readonly isTransactional?: boolean;
}

const batch = ({
  epoch = 0,
  sequence,
  count = 1,
  isTransactional = false,
}: Sent): ProducerBatch => ({
  producerId: id,
  producerEpoch: epoch,
  baseSequence: sequence,
  lastSequence: (sequence + count - 1) % 2 ** 31,
  maxTimestamp: 1000,
  isTransactional,
});

/** States after these batches, one after another from offset 0. */
function statesAfter(...sent: readonly Sent[]): ProducerStates {
  const states = new ProducerStates();
  let at = 0;
  for (const each of sent) {
    const last = at + (each.count ?? 1) - 1;
    states.append(batch(each), offset(at), offset(last), 5000);
    at = last + 1;
  }
  return states;
}

const verdict = (states: ProducerStates, sent: Sent) => {
  const found = states.check(batch(sent));
  return found === null ? 'append' : 'error' in found ? found.error.name : found.firstOffset;
};

describe('producer states', () => {
  it('take the next sequence, and refuse a gap', () => {
    const states = statesAfter({ sequence: 0, count: 3 });
    expect(verdict(states, { sequence: 3 })).toBe('append');
    expect(verdict(states, { sequence: 4 })).toBe('OUT_OF_ORDER_SEQUENCE_NUMBER');
  });

  it('recognise the last five batches, and refuse an older repetition as Kafka does', () => {
    const states = statesAfter(...[0, 1, 2, 3, 4, 5].map((n) => ({ sequence: n * 2, count: 2 })));
    for (let n = 1; n <= 5; n++) {
      expect(verdict(states, { sequence: n * 2, count: 2 })).toBe(n * 2);
    }
    expect(verdict(states, { sequence: 0, count: 2 })).toBe('OUT_OF_ORDER_SEQUENCE_NUMBER');
  });

  it('do not take part of a batch for a repetition', () => {
    const states = statesAfter({ sequence: 0, count: 4 });
    expect(verdict(states, { sequence: 0, count: 2 })).toBe('OUT_OF_ORDER_SEQUENCE_NUMBER');
  });

  it('fence an older producer epoch, and want a newer one to begin with 0', () => {
    const states = statesAfter({ epoch: 3, sequence: 9 });
    expect(verdict(states, { epoch: 2, sequence: 10 })).toBe('INVALID_PRODUCER_EPOCH');
    expect(verdict(states, { epoch: 4, sequence: 1 })).toBe('OUT_OF_ORDER_SEQUENCE_NUMBER');
    expect(verdict(states, { epoch: 4, sequence: 0 })).toBe('append');
  });

  it('do not answer a sequence of a new epoch with the batch of the old one', () => {
    const states = statesAfter({ epoch: 0, sequence: 0 }, { epoch: 1, sequence: 0 });
    expect(states.table.get(id)?.batches.length).toBe(1);
    expect(verdict(states, { epoch: 1, sequence: 0 })).toBe(1);
  });

  it('take any sequence of a producer that they do not know', () => {
    expect(verdict(new ProducerStates(), { sequence: 123 })).toBe('append');
  });

  it('follow a sequence that wraps after 2^31-1', () => {
    const states = statesAfter({ sequence: 2 ** 31 - 2, count: 2 });
    expect(verdict(states, { sequence: 0 })).toBe('append');
    expect(verdict(statesAfter({ sequence: 2 ** 31 - 1, count: 3 }), { sequence: 2 })).toBe(
      'append',
    );
    expect(sequenceBefore(1, 3)).toBe(2 ** 31 - 2);
    expect(sequenceBefore(5, 3)).toBe(2);
  });

  const of = (producer: number) => ({
    ...batch({ sequence: 0 }),
    producerId: producerId(producer),
  });
  const append = (states: ProducerStates, producer: number, nowMs: number): void =>
    states.append(of(producer), offset(0), offset(0), nowMs);
  const known = (states: ProducerStates) => [...states.table].map((state) => state.id);

  it('forget the producer that has been idle longest, and none that may repeat a batch', () => {
    const states = new ProducerStates();
    for (const [at, producer] of [1, 2, 3, 1].entries()) append(states, producer, 5000 + at);
    states.table.age(5002 + RETRY_MS);
    states.table.forgetIdle(1);
    expect(known(states)).toEqual([3, 1]);
    states.table.forgetIdle(1e9);
    expect(known(states)).toEqual([1]);
  });

  it('never give up a producer with an open transaction', () => {
    const states = statesAfter({ sequence: 0, isTransactional: true });
    append(states, 2, 5000);
    states.table.age(5000 + RETRY_MS);
    states.table.learnHorizon(9, offset(9), 5000);
    states.table.forgetIdle(1e9);
    states.table.takeOldest(1e9);
    expect(known(states)).toEqual([id]);
  });

  it('take a producer for idle only if its last batch is before the retry horizon', () => {
    const { table } = statesAfter({ sequence: 0 }, { sequence: 1 });
    table.learnHorizon(1, offset(9), 5000);
    expect(table.idleBytes).toBe(0);
    table.learnHorizon(2, offset(9), 5000);
    expect(table.recentBytes).toBe(0);
  });

  it('keep a producer recent whose marker may lie beyond the retry horizon', () => {
    const states = statesAfter({ sequence: 0, isTransactional: true });
    states.appendMarker({ producerId: id, producerEpoch: 0 }, 4, 5000);
    states.table.learnHorizon(1, offset(2), 5000);
    expect(states.table.idleBytes).toBe(0);
    states.table.learnHorizon(7, offset(2), 5000);
    expect([states.table.recentBytes, states.table.retryHorizon]).toEqual([0, 2]);
  });

  it('do not call a batch out of order that may be parked', () => {
    const states = new ProducerStates(() => true);
    states.append(batch({ sequence: 1 }), offset(1), offset(1), 5000);
    const verdicts = [0, 1, 2].map((sequence) => verdict(states, { sequence }));
    expect(verdicts).toEqual(['BROKER_OVERLOADED', 1, 'append']);
  });

  it('expire a producer by when it was last appended for, but not with an open transaction', () => {
    const states = statesAfter({ sequence: 0, isTransactional: true });
    states.table.expire(6000);
    expect(states.table.get(id)?.currentTxnFirstOffset).toBe(0);
    states.appendMarker({ producerId: id, producerEpoch: 0 }, 4, 5500);
    expect(states.table.get(id)).toMatchObject({ currentTxnFirstOffset: -1, coordinatorEpoch: 4 });
    states.table.expire(5500);
    expect(states.table.size).toBe(1);
    states.table.expire(5501);
    expect(states.table.size).toBe(0);
  });

  it('refuse a batch outside a transaction while one is open', () => {
    const states = statesAfter({ sequence: 0, isTransactional: true });
    expect(verdict(states, { sequence: 1 })).toBe('INVALID_TXN_STATE');
    expect(verdict(states, { sequence: 1, isTransactional: true })).toBe('append');
  });

  it('are not changed through a copy', () => {
    const states = statesAfter({ sequence: 0 });
    states.copyOf([id]).append(batch({ sequence: 1 }), offset(1), offset(1), 9000);
    expect(states.table.get(id)).toMatchObject({ lastAppendMs: 5000, batches: { length: 1 } });
  });
});
