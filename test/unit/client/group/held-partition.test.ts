import { expect, test } from 'vitest';
import { fromStored, toStored } from '../../../../src/client/group/group-offset.ts';
import { HeldPartition } from '../../../../src/client/group/held-partition.ts';

function heldAt(committedOffset, { isManual = false, committedMetadata = '' } = {}) {
  const assigned = { topic: 't', topicId: 'i', partition: 0, committedOffset, committedMetadata };
  const held = new HeldPartition(assigned, 7, { isManual, dropFetched() {} });
  const begin = (offset) => {
    held.handOut(offset);
    held.advance(offset + 1);
    const work = { held, offsets: [offset] };
    held.start(work);
    return work;
  };
  return { held, begin, stored: () => toStored(held.progress(), 100) };
}

test('the offset stays at the first record that is not finished', () => {
  const { held, begin, stored } = heldAt(5);
  const [five, six, eight] = [5, 6, 8].map(begin);
  held.end(six, true);
  expect(stored()).toEqual({ offset: 5, metadata: 'varve:5+3-0' });
  held.end(five, true);
  expect(stored()).toEqual({ offset: 8, metadata: '' });
  held.end(eight, true);
  expect(stored().offset).toBe(9);
});

test('a partition without an offset stores where it begins', () => {
  expect(heldAt(-1).stored().offset).toBe(7);
});

test('a pending record that the log no longer has stops holding the offset back', () => {
  const { held, stored } = heldAt(5, { committedMetadata: 'varve:5+4-0,2' });
  expect([5, 6, 7, 8, 9].filter((offset) => held.wants(offset))).toEqual([5, 7, 9]);
  held.advance(6);
  expect(stored()).toEqual({ offset: 7, metadata: 'varve:7+2-0' });
});

test('a partition that has lost its end is stored anew from there', () => {
  const { held, stored } = heldAt(50, { committedMetadata: 'varve:50+4-0' });
  held.jumpTo(20);
  expect([held.wants(51), stored()]).toEqual([true, { offset: 20, metadata: '' }]);
});

test('work from before a seek changes nothing', () => {
  const { held, begin, stored } = heldAt(5);
  const work = begin(5);
  held.seek(20);
  held.end(work, false);
  expect([held.position, stored().offset]).toEqual([20, 20]);
});

test('with manual commits neither a seek forward nor a late approval passes a record', () => {
  const { held, begin, stored } = heldAt(5, { isManual: true });
  for (const work of [5, 6, 7].map(begin)) held.end(work, true);
  held.repeatFrom(6);
  held.approve(7, true);
  held.seek(20);
  expect(stored().offset).toBe(5);
});

test('text that does not fit, or is not ours, costs only repetitions', () => {
  const progress = { end: 100, pending: [10, 20, 30] };
  expect(fromStored(toStored(progress, 100))).toEqual(progress);
  expect(fromStored(toStored(progress, 17))).toEqual({ end: 30, pending: [10, 20] });
  expect(toStored(progress, 0)).toEqual({ offset: 10, metadata: '' });
  for (const metadata of ['hello', 'varve:9+5-0']) {
    expect(fromStored({ offset: 10, metadata })).toEqual({ end: 10, pending: [] });
  }
});

test('late work from before a move back does not pass a record that was given up', () => {
  const { held, begin, stored } = heldAt(3);
  for (const offset of [3, 4, 5]) {
    held.end(begin(offset), true);
    held.begin(offset);
  }
  for (const offset of [3, 4]) held.repeatFrom(offset);
  held.end(begin(3), true);
  held.approve(5, true);
  expect(stored().offset).toBe(4);
});
