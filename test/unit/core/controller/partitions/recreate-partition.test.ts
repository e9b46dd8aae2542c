import { beforeEach, expect, test } from 'vitest';
import { nodeId } from '../../../../../src/base/model/ids.ts';
import { replaceBroker } from '../../../../../src/core/controller/brokers/replace-broker.ts';
import { ChangePlan } from '../../../../../src/core/controller/change-plan.ts';
import { recreatePartition } from '../../../../../src/core/controller/partitions/recreate-partition.ts';
import { ClusterMetadata } from '../../../../support/cluster-metadata.ts';

let cluster;
beforeEach(() => {
  cluster = ClusterMetadata.formed();
  for (const id of [1, 2, 3, 4]) cluster.register(id, 'i');
  cluster.topic('t', [4], [3, 4], [2, 4]);
});

const begin = (partition, topic = 't') =>
  cluster.decide((image, position) => {
    const plan = new ChangePlan(image, position);
    const response = recreatePartition(plan, { topic, partition });
    return { records: plan.records, response };
  });
const partition = (index) => [...cluster.image.topics.values()][0].partitions[index];

test('a partition that is lost gets as many empty replicas on other brokers', () => {
  cluster.fence(3);
  cluster.fence(4);
  expect(partition(1)).toMatchObject({ leader: null, isr: [4], leaderEpoch: 2 });
  const { replicaIds: replicas, lostIds: lost } = begin(1);
  expect({ replicas: replicas.toSorted(), lost }).toEqual({ replicas: [1, 2], lost: [4, 3] });
  expect(partition(1)).toMatchObject({
    replicas,
    isr: replicas,
    eligible: [],
    adding: [],
    removing: [],
    leader: replicas[0],
    leaderEpoch: 3,
  });
  // What comes back is no replica any more.
  cluster.register(4, 'again');
  expect(partition(1).leader).toBe(replicas[0]);
  expect(partition(0)).toMatchObject({ replicas: [4], leader: 4 });
});

test('nothing is given up that is led, or that a replica in service has some of', () => {
  expect(() => begin(0)).toThrow('t-0 is not lost: broker 4 leads it');
  // Its disk was replaced, and it has not caught up yet.
  cluster.fence(2);
  cluster.decide((image, position) => replaceBroker(image, position, nodeId(2), 'observer'));
  cluster.fence(4);
  cluster.register(2, 'again');
  expect(partition(2)).toMatchObject({ isr: [4], leader: null });
  expect(() => begin(2)).toThrow('save them with "varve partition elect t 2 --unclean"');
});

test('a broker in service whose only copy is damaged gives the partition away', () => {
  const { topicId } = [...cluster.image.topics.values()][0];
  cluster.heartbeat(4, { damaged: [{ topicId, partition: 0, isReadable: false }] });
  expect(partition(0)).toMatchObject({ isr: [4], leader: null });
  const { replicaIds: replicas, lostIds: lost } = begin(0);
  expect(lost).toEqual([4]);
  expect(replicas).not.toContain(4);
  expect(partition(0)).toMatchObject({ replicas, leader: replicas[0] });
});

test('what is not there, and a cluster without brokers, are refused', () => {
  expect(() => begin(3)).toThrow('there is no partition 3 of topic "t"');
  expect(() => begin(0, 'u')).toThrow('there is no partition 0 of topic "u"');
  cluster.fence(1, 2, 3, 4);
  expect(() => begin(0)).toThrow('no other broker is in service');
});
