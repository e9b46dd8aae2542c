import { describe, expect, test } from 'vitest';
import type { ApiError } from '../../../../src/base/model/errors.ts';
import { type ProducerId, producerId, topicId } from '../../../../src/base/model/ids.ts';
import {
  decodeTransactionRecord,
  encodeTransactionRecord,
} from '../../../../src/core/transaction/transaction-record-codec.ts';
import {
  abortTransaction,
  completeTransaction,
  endTransaction,
  enlist,
  initTransactions,
  isExpired,
  isOutdated,
  MAX_PARTITIONS,
  ownerOf,
  timeLeftMs,
} from '../../../../src/core/transaction/transaction-rules.ts';
import type { Transaction } from '../../../../src/core/transaction/transaction-state.ts';

const moment = { nowMs: 1000, spareId: producerId(8) };
const orders = { topic: 'orders', topicId: topicId('AAAAAAAAAAAAAAAAAAAAAQ') };
const epoch = (producerEpoch: number, id = 7) => ({ producerId: producerId(id), producerEpoch });
const fresh = initTransactions(undefined, null, 500, { nowMs: 0, spareId: producerId(7) });
const adding = (...indexes: number[]) => ({
  adds: true,
  partitions: indexes.map((partition) => ({ ...orders, partition })),
});
const begun = (known: Transaction = fresh) =>
  enlist(known, ownerOf(known), adding(0), { nowMs: 100 });
const done = (ending: Transaction) => completeTransaction(ending, 2000);
const end = (known: Transaction, at: number, commits: boolean, raisesEpoch = true) =>
  endTransaction(known, { ...epoch(at), commits, raisesEpoch }, moment);

function errorOf(decide: () => unknown): string {
  try {
    decide();
  } catch (error) {
    return (error as ApiError).error.name;
  }
  return 'none';
}

describe('enlisting', () => {
  test('writes only what is new, and keeps the start', () => {
    const ongoing = begun();
    expect(enlist(ongoing, epoch(0), adding(0), { nowMs: 300 })).toBe(ongoing);
    expect(enlist(ongoing, epoch(0), adding(0, 2), { nowMs: 300 })).toMatchObject({
      startedMs: 100,
      topics: [{ partitions: [0, 2] }],
    });
  });

  test('verifies a partition by its topic id', () => {
    const verify = (partition: object) => () =>
      enlist(
        begun(),
        epoch(0),
        { adds: false, partitions: [{ ...orders, partition: 0, ...partition }] },
        moment,
      );
    expect(errorOf(verify({}))).toBe('none');
    expect(errorOf(verify({ partition: 1 }))).toBe('TRANSACTION_ABORTABLE');
    expect(errorOf(verify({ topicId: 'AAAAAAAAAAAAAAAAAAAAAg' }))).toBe('TRANSACTION_ABORTABLE');
  });

  test('refuses a late write, a write into an ending transaction, and too many partitions', () => {
    const ending = end(begun(), 0, true);
    expect(errorOf(() => enlist(done(ending), epoch(0), adding(0), { nowMs: 0 }))).toBe(
      'INVALID_PRODUCER_EPOCH',
    );
    expect(errorOf(() => enlist(ending, epoch(1), adding(0), { nowMs: 0 }))).toBe(
      'CONCURRENT_TRANSACTIONS',
    );
    expect(errorOf(() => enlist(undefined, epoch(0), adding(0), { nowMs: 0 }))).toBe(
      'INVALID_PRODUCER_ID_MAPPING',
    );
    const many = adding(...Array(MAX_PARTITIONS + 1).keys());
    expect(errorOf(() => enlist(fresh, epoch(0), many, { nowMs: 0 }))).toBe(
      'TRANSACTION_ABORTABLE',
    );
  });
});

describe('the end of a transaction', () => {
  test.for([true, false])(
    'may be repeated, but not with the other outcome (raises the epoch: %s)',
    (raises) => {
      const ending = end(begun(), 0, true, raises);
      expect(ownerOf(ending)).toEqual(epoch(raises ? 1 : 0));
      for (const known of [ending, done(ending)]) expect(end(known, 0, true, raises)).toBe(known);
      expect(errorOf(() => end(done(ending), 0, false, raises))).toBe('INVALID_TXN_STATE');
    },
  );

  test('does not end the next one when it comes late', () => {
    const next = begun(done(end(begun(), 0, true)));
    for (const commits of [true, false])
      expect(errorOf(() => end(next, 0, commits))).toBe('PRODUCER_FENCED');
  });

  test('cannot commit nothing, and an abort of nothing raises the epoch', () => {
    expect(errorOf(() => end(fresh, 0, true))).toBe('INVALID_TXN_STATE');
    expect(errorOf(() => end(done(end(begun(), 0, true)), 1, true))).toBe('INVALID_TXN_STATE');
    expect(end(fresh, 0, false)).toMatchObject({ status: 'PrepareAbort', producerEpoch: 1 });
  });

  test('after a time-out is no repeat of a commit, and the abort gives the new epoch', () => {
    const aborted = done(abortTransaction(begun(), moment));
    expect(errorOf(() => end(aborted, 0, true))).toBe('TRANSACTION_ABORTABLE');
    expect(errorOf(() => end(aborted, 0, true, false))).toBe('PRODUCER_FENCED');
    expect(ownerOf(end(aborted, 0, false))).toEqual(epoch(1));
  });

  test('in the last epoch marks with the old producer id, and hands out a new one', () => {
    const ending = end(begun({ ...fresh, producerEpoch: 32_766 }), 32_766, true);
    expect(ending).toMatchObject(epoch(32_767));
    for (const known of [ending, done(ending)])
      expect(ownerOf(end(known, 32_766, true))).toEqual(epoch(0, 8));
    expect(begun(done(ending))).toMatchObject({ ...epoch(0, 8), nextProducerId: null });
  });
});

describe('a new producer', () => {
  const init = (known: Transaction, claim: ReturnType<typeof epoch> | null = null) =>
    initTransactions(known, claim, 500, moment);

  test('aborts what is open, and the old one learns no epoch', () => {
    const ending = init(begun());
    expect(ending).toMatchObject({ status: 'PrepareAbort', producerEpoch: 1 });
    expect(errorOf(() => init(ending))).toBe('CONCURRENT_TRANSACTIONS');
    const taken = init(done(ending));
    expect(taken).toMatchObject({ status: 'Empty', producerEpoch: 2 });
    for (const known of [ending, done(ending), taken]) {
      expect(errorOf(() => end(known, 0, false))).toBe('PRODUCER_FENCED');
      expect(errorOf(() => init(known, epoch(0)))).toBe('PRODUCER_FENCED');
    }
  });

  test('is not needed to recover, and a recovery may be repeated', () => {
    const recovered = init(done(init(begun(), epoch(0))), epoch(0));
    expect(recovered).toMatchObject({ status: 'Empty', producerEpoch: 2 });
    expect(init(recovered, epoch(0))).toBe(recovered);
    expect(errorOf(() => init(begun(recovered), epoch(0)))).toBe('PRODUCER_FENCED');
  });

  test('gets a new producer id when the epochs are used up', () => {
    expect(init({ ...fresh, producerEpoch: 32_766 })).toMatchObject(epoch(0, 8));
  });
});

test('a time-out counts from the start, and a clock that is behind grants only one', () => {
  expect([300, 9000, -9000].map((nowMs) => timeLeftMs(begun(), nowMs))).toEqual([300, 0, 500]);
});

test('only an id with nothing open expires', () => {
  const ending = end(begun(), 0, true);
  expect([fresh, begun(), ending, done(ending)].map((each) => isExpired(each, 10, 9000))).toEqual([
    true,
    false,
    false,
    true,
  ]);
});

test('records keep every field', () => {
  const last = end(begun({ ...fresh, producerEpoch: 32_766 }), 32_766, false);
  for (const transaction of [fresh, begun(), last, done(last), null]) {
    const record = { transactionalId: 'bücher', transaction };
    expect(decodeTransactionRecord(encodeTransactionRecord(record))).toEqual(record);
  }
});

test('a transaction that was stored without an unclean epoch is outdated by any such election', () => {
  expect([0, 1].map((uncleanEpoch) => isOutdated({}, uncleanEpoch))).toEqual([false, true]);
});

test('a transaction that was stored with a negative previous producer id opens without one', () => {
  const previous = { producerId: -2 as ProducerId, producerEpoch: 0 };
  const stored = encodeTransactionRecord({
    transactionalId: 'a',
    transaction: { ...fresh, previous },
  });
  expect(decodeTransactionRecord(stored)?.transaction).toEqual({ ...fresh, previous: null });
});
