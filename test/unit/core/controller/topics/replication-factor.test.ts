import { expect, test } from 'vitest';
import { nodeId } from '../../../../../src/base/model/ids.ts';
import { ChangePlan } from '../../../../../src/core/controller/change-plan.ts';
import { createTopics } from '../../../../../src/core/controller/topics/create-topics.ts';
import { topicByName } from '../../../../../src/core/metadata/image.ts';
import { ClusterMetadata } from '../../../../support/cluster-metadata.ts';
import { newTopic, register, started, told } from '../started-controller.ts';

test('a topic has as many replicas as there are nodes, three by default', async () => {
  for (const [brokers, factor] of [
    [1, 1],
    [2, 2],
    [4, 3],
  ]) {
    const { controller } = await started(brokers);
    const [created] = await controller.createTopics([newTopic('t')]);
    expect(created.replicationFactor).toBe(factor);
  }
});

test('brokers that are down count, and are in sync later', async () => {
  const { controller } = await started(3);
  await controller.fenceBrokers([nodeId(2)]);
  await controller.createTopics([newTopic('t', { partitionCount: 3 })]);
  for (const { replicas, isr, leader } of topicByName(controller.image, 't').partitions) {
    expect(replicas.toSorted()).toEqual([1, 2, 3]);
    expect(isr.toSorted()).toEqual([1, 3]);
    expect(leader).toBe(isr[0]);
  }
});

test('voters that have not registered yet count, too', () => {
  const cluster = ClusterMetadata.formed();
  cluster.register(1, 'i');
  const plan = new ChangePlan(cluster.image, cluster.image.position);
  const config = { defaultPartitions: 1, defaultReplicationFactor: 3, maxPartitionsPerTopic: 9 };
  const random = { uint32: () => 0, bytes: (count) => new Uint8Array(count).fill(1) };
  const configRules = { normalize: () => new Map() };
  const voters = [1, 2, 3].map(nodeId);
  const [created] = createTopics(plan, [newTopic('t')], { config, random, configRules, voters });
  expect(created.replicationFactor).toBe(3);
  expect(topicByName(plan.image, 't').partitions[0]).toMatchObject({ isr: [1], leader: 1 });
});

test('partitions avoid brokers that are down while others are enough', async () => {
  const { controller } = await started(3);
  await controller.fenceBrokers([nodeId(2)]);
  const one = { replicationFactor: 1 };
  await controller.createTopics([newTopic('t', { ...one, partitionCount: 4 })]);
  await controller.createPartitions([{ name: 't', totalCount: 8 }]);
  const placed = topicByName(controller.image, 't').partitions.flatMap(({ replicas }) => replicas);
  expect(new Set(placed)).toEqual(new Set([1, 3]));
  const refused = 'INVALID_REPLICA_ASSIGNMENT: replicas [2]: none of these brokers is in service';
  const byHand = newTopic('u', { replicaAssignments: [{ partition: 0, replicas: [2] }] });
  expect(told(await controller.createTopics([byHand]))).toEqual([`u ${refused}`]);
  const more = { name: 't', totalCount: 9, replicaAssignments: [[2]] };
  expect(told(await controller.createPartitions([more]))).toEqual([`t ${refused}`]);
});

test('without a broker in service nothing can be placed', async () => {
  const { controller } = await started(1);
  await controller.createTopics([newTopic('t')]);
  await controller.fenceBrokers([nodeId(1)]);
  const nowhere = (name) =>
    `${name} INVALID_REPLICATION_FACTOR: topic "${name}" needs a broker in service, and there is none`;
  expect(told(await controller.createTopics([newTopic('u')]))).toEqual([nowhere('u')]);
  expect(told(await controller.createPartitions([{ name: 't', totalCount: 9 }]))).toEqual([
    nowhere('t'),
  ]);
  await register(controller, 1, 'again');
  expect(told(await controller.createTopics([newTopic('u')]))).toEqual(['u ok']);
});
