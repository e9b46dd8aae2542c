import { expect, test } from 'vitest';
import { offsetsOf } from '../../../../src/cli/cluster/topic-offsets.ts';

const of = (...indexes) => indexes.map((partition) => ({ topic: 't', partition }));

test('a partition whose leader does not answer is waited for once', async () => {
  const asked = [];
  const error = new Error('no leader');
  const admin = {
    listOffsets: async (partitions) => {
      asked.push(partitions.map(({ partition, at }) => `${partition} ${at}`));
      return partitions.map(({ topic, partition, at }) => {
        if (partition === 1) return { topic, partition, error };
        return { topic, partition, offset: partition + (at === 'latest' ? 10 : 0) };
      });
    },
  };
  const offsets = await offsetsOf(admin, of(0, 1, 2), {});
  expect(asked).toEqual([
    ['0 earliest', '1 earliest', '2 earliest'],
    ['0 latest', '2 latest'],
  ]);
  expect(offsets).toMatchObject([
    { earliest: 0, latest: 10 },
    { error },
    { earliest: 2, latest: 12 },
  ]);
});
