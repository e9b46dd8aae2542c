import { expect, test } from 'vitest';
import { errorFields } from '../../../../src/api/kafka/kafka-errors.ts';
import { newTopic, started } from '../../core/controller/started-controller.ts';

const create = (name, more?) => (controller) => controller.createTopics([newTopic(name, more)]);
const grow = (totalCount) => (controller) =>
  controller.createPartitions([{ name: 'a.b', totalCount }]);
const alter = (name, set) => (controller) =>
  controller.alterTopicConfigs([{ name, set, unset: [] }]);
const onBroker9 = { replicaAssignments: [{ partition: 0, replicas: [9] }] };

test.for([
  ["Topic 'a.b' already exists.", create('a.b')],
  ["Topic 'a_b' collides with existing topic: a.b", create('a_b')],
  ['Topic name is invalid: topic name "a/b" has', create('a/b')],
  ['Topic name is invalid: a topic cannot be named ".."', create('..')],
  ['factor of 5 cannot be reached because only 1 broker(s)', create('t', { replicationFactor: 5 })],
  ['includes broker 9, but no such broker', create('t', onBroker9)],
  ['Topic already has 2 partition(s).', grow(2)],
  ['The topic a.b currently has 2 partition(s); 1 would not be an increase.', grow(1)],
  ["The topic 'none' does not exist.", alter('none', {})],
  ['Unknown topic config name: colour', alter('a.b', { colour: 'red' })],
  ['Invalid value $1 for configuration retention.ms: give', alter('a.b', { 'retention.ms': '$1' })],
  ['topic "t" cannot have 0 partitions', create('t', { partitionCount: 0 })],
])('a Kafka client is told: %s', async ([expected, ask]) => {
  const { controller } = await started();
  await create('a.b')(controller);
  const [{ error }] = await ask(controller);
  expect(errorFields(error).errorMessage).toContain(expected);
});
