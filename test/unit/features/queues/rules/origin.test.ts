import { expect, test } from 'vitest';
import { DeadLetterHeader } from '../../../../../src/core/records/dead-letter-headers.ts';
import { jobTimestampOf } from '../../../../../src/features/queues/rules/dead-letters.ts';
import { originOf, sourcesOf } from '../../../../../src/features/queues/rules/origin.ts';

/** A dead letter from below metadata.version 6 names its topic, and has no origin or timestamp. */
const OLD_HEADERS = [
  [DeadLetterHeader.topic, 's'],
  [DeadLetterHeader.partition, '0'],
  [DeadLetterHeader.offset, '7'],
].map(([key, value]) => ({ key, value: Buffer.from(value) }));

function offsetsReachedIn(more: object): number[] {
  const configs = new Map([['key.index', 'events']]);
  const store = {
    name: 's',
    topicId: 'id',
    kind: 'event-store',
    partitions: [{}],
    configs,
    ...more,
  };
  const image = { topics: new Map([['id', store]]) };
  return sourcesOf(image, originOf(OLD_HEADERS)).map(({ offset }) => offset);
}

test('only erasures in a store of its time, or in a restored one, reach an old dead letter', () => {
  expect(offsetsReachedIn({ nameAtUpgrade: 's' })).toEqual([7]);
  expect(offsetsReachedIn({ restore: { origins: [] } })).toEqual([7]);
  expect(offsetsReachedIn({})).toEqual([]);
});

test('an old dead letter has no timestamp of its job', () => {
  expect(jobTimestampOf(OLD_HEADERS)).toBeUndefined();
  const stamp = { key: DeadLetterHeader.timestamp, value: Buffer.from('5') };
  expect(jobTimestampOf([...OLD_HEADERS, stamp])).toBe(5);
});
