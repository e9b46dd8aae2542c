import { expect, test } from 'vitest';
import { nodeId } from '../../../../../src/base/model/ids.ts';
import { ChangePlan } from '../../../../../src/core/controller/change-plan.ts';
import { changeIsr } from '../../../../../src/core/controller/partitions/change-isr.ts';
import { reassignPartitions } from '../../../../../src/core/controller/partitions/reassign-partitions.ts';
import { alterTopicConfigs } from '../../../../../src/core/controller/topics/change-topics.ts';
import { TopicConfigRules } from '../../../../../src/core/controller/topics/topic-configs.ts';
import { keepTopicDefaults } from '../../../../../src/core/controller/topics/topic-defaults.ts';
import { topicLogSettings } from '../../../../../src/core/log/topic-config.ts';
import { ClusterMetadata } from '../../../../support/cluster-metadata.ts';

const minimum = (value) => new Map([['min.insync.replicas', value]]);

function keep(cluster, defaults) {
  const plan = new ChangePlan(cluster.image, cluster.image.position);
  keepTopicDefaults(plan, defaults);
  cluster.write(plan.records);
  return plan.records;
}

/** A partition on three brokers of which only the leader is in sync. */
function lone() {
  const cluster = ClusterMetadata.formed();
  for (const id of [1, 2, 3]) cluster.register(id, 'i');
  cluster.topic('t', [1, 2, 3]);
  cluster.fence(2);
  cluster.fence(3);
  const partition = () => [...cluster.image.topics.values()][0].partitions[0];
  expect(partition()).toMatchObject({ isr: [1], eligible: [3] });
  return { cluster, partition };
}

test('the settings of the active controller are those of all nodes, and written once', () => {
  const { cluster } = lone();
  expect(keep(cluster, minimum('2'))).toHaveLength(1);
  expect([...cluster.image.topicDefaults]).toEqual([['min.insync.replicas', '2']]);
  expect(keep(cluster, minimum('2'))).toEqual([]);
});

test('who was eligible is so no longer when fewer replicas are enough', () => {
  const { cluster, partition } = lone();
  keep(cluster, minimum('1'));
  expect(partition()).toMatchObject({ isr: [1], eligible: [], leader: 1, leaderEpoch: 0 });
});

test('the same holds for a topic that requires fewer by itself', () => {
  const { cluster, partition } = lone();
  const plan = new ChangePlan(cluster.image, cluster.image.position);
  const change = { name: 't', set: { 'min.insync.replicas': '1' }, unset: [] };
  alterTopicConfigs(plan, [change], new TopicConfigRules(topicLogSettings));
  cluster.write(plan.records);
  expect(partition()).toMatchObject({ isr: [1], eligible: [] });
});

test('that holds for all partitions, however many they are', () => {
  const { cluster, partition } = lone();
  const { image } = cluster;
  const [topic] = image.topics.values();
  const many = { ...topic, partitions: Array(20_001).fill(partition()) };
  cluster.image = { ...image, topics: image.topics.set(topic.topicId, many) };
  keep(cluster, minimum('1'));
  const [{ partitions }] = [...cluster.image.topics.values()];
  expect(partitions.filter(({ eligible }) => eligible.length > 0)).toEqual([]);
});

test('a move ends that has waited for more replicas in sync than are required now', () => {
  const { cluster, partition } = lone();
  cluster.heartbeat(3);
  const [topicId] = cluster.image.topics.keys();
  const epochOf = (id) => cluster.broker(id).brokerEpoch;
  const joins = { nodeId: nodeId(3), brokerEpoch: epochOf(3) };
  const change = { topicId, partition: 0, followers: [joins], ...partition() };
  const request = { nodeId: nodeId(1), brokerEpoch: epochOf(1), changes: [change] };
  cluster.decide((image) => changeIsr(image, request));
  const plan = new ChangePlan(cluster.image, cluster.image.position);
  const move = { topic: 't', partition: 0, replicas: [1, 2] };
  reassignPartitions(plan, { partitions: [move], topics: [], drained: [] });
  cluster.write(plan.records);
  expect(partition()).toMatchObject({ isr: [1, 3], removing: [3] });
  keep(cluster, minimum('1'));
  expect(partition()).toMatchObject({ replicas: [1, 2], isr: [1], removing: [] });
});
