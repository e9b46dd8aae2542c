import { describe, expect, test } from 'vitest';
import { fetchMethod, produceMethod } from '../../../../../src/base/rpc/api/log-service.ts';
import { scheduleMethod } from '../../../../../src/base/rpc/api/schedule-service.ts';

const ID = 'q-Zk_0123456789abcdefw';
const through = ({ request }, message) => request.decode(request.encode(message));
const entry = { topic: 't', partition: 0, offset: 0, leaderEpoch: -1, records: Buffer.of() };
const produce = { correlationId: 1, acks: 0, timeoutMs: 0 };
const fetch = {
  correlationId: 1,
  creditBytes: 0,
  isolationLevel: 0,
  maxPartitionBytes: 0,
  stops: [],
};

describe.for([
  [
    'Produce',
    (topicId) =>
      through(produceMethod, { ...produce, partitions: [{ ...entry, topicId }] }).partitions[0],
  ],
  [
    'Fetch',
    (topicId) =>
      through(fetchMethod, { ...fetch, positions: [{ ...entry, topicId }] }).positions[0],
  ],
  [
    'Schedule',
    (topicId) => through(scheduleMethod, { topic: 't', topicId, serial: 0, entries: [] }),
  ],
])('%s', ([, decoded]) => {
  test.for(['utf8', 'base64url'])('takes the id of a topic from %s', (encoding) => {
    expect(Buffer.from(decoded(Buffer.from(ID, encoding)).topicId).toString('base64url')).toBe(ID);
  });

  test.for(['orders', '!'.repeat(22)])('says that %s is not an id', (text) => {
    expect(() => decoded(Buffer.from(text))).toThrow('give the 22 characters from DescribeTopics');
  });
});
