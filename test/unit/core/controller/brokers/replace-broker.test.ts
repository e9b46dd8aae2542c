import { beforeEach, expect, test } from 'vitest';
import { nodeId } from '../../../../../src/base/model/ids.ts';
import { replaceBroker } from '../../../../../src/core/controller/brokers/replace-broker.ts';
import { ClusterMetadata } from '../../../../support/cluster-metadata.ts';

let cluster;
beforeEach(() => {
  cluster = ClusterMetadata.formed();
  for (const id of [1, 2, 3]) cluster.register(id, 'i');
});

const replace = (id, role = 'voter') =>
  cluster.decide((image, position) => replaceBroker(image, position, nodeId(id), role));
const partitions = () => [...cluster.image.topics.values()].flatMap((topic) => topic.partitions);

test('nobody counts on the replicas of a lost disk, and another directory takes its place', () => {
  cluster.topic('t', [3, 1, 2], [1, 2]);
  cluster.fence(3);
  cluster.fence(1, 2);
  expect(partitions()[0]).toMatchObject({ isr: [1, 2], leader: null });
  replace(3);
  expect(partitions().every(({ isr, eligible }) => ![...isr, ...eligible].includes(3))).toBe(true);
  expect(cluster.broker(3)).toMatchObject({ lostAs: 'voter', state: 'fenced' });
  // What is left of the old process is told apart.
  expect(() => cluster.heartbeat(3, { brokerEpoch: 1 })).toThrow('it has to register anew');

  const { image } = cluster;
  replace(3, 'observer');
  expect(cluster.image).toBe(image);
  cluster.register(3, 'new', { directoryId: 'new', isFenced: true });
  expect(cluster.broker(3)).toMatchObject({ directoryId: 'new', state: 'fenced' });
  expect(cluster.broker(3)).not.toHaveProperty('lostAs');
  cluster.heartbeat(3);
  expect(partitions()[0]).toMatchObject({ isr: [1, 2], eligible: [], leader: null });
});

test('a broker that is not in sync and eligible to lead is counted on no more', () => {
  cluster.topic('t', [1, 2, 3]);
  // Fewer than the topic requires: the others have every safe record, too.
  cluster.fence(3);
  cluster.fence(2);
  expect(partitions()[0]).toMatchObject({ isr: [1], eligible: [2] });
  replace(2);
  expect(partitions()[0]).toMatchObject({ isr: [1], eligible: [], leader: 1 });
});

test('the only copy of records is not given up', () => {
  cluster.topic('alone', [3], [1, 3], [3]);
  cluster.fence(3);
  expect(() => replace(3)).toThrow(
    'only broker 3 has all records of alone-0, alone-2: start it with its data directory, or give them up first with "varve partition recreate"',
  );
  expect(cluster.broker(3)).not.toHaveProperty('lostAs');
});

test('only a broker that is known and out of service has lost its disk', () => {
  expect(() => replace(9)).toThrow('there is no broker 9');
  expect(() => replace(2)).toThrow('broker 2 is in service');
});
