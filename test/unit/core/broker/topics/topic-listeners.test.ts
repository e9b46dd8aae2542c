import { expect, test } from 'vitest';
import { TopicListeners } from '../../../../../src/core/broker/topics/topic-listeners.ts';
import { topicEvents } from '../../../../../src/core/metadata/topic-events.ts';
import { queueWorld } from '../../../../support/queue-world.ts';
import { BrokerWorld } from '../broker-world.ts';

test('a listener hears of each event in the life of a topic once', async () => {
  const world = await BrokerWorld.open();
  const { useCases } = world;
  const heard = [];
  const called = [];
  const listener = {
    follow() {},
    onDeleted: () => called.push('deleted'),
    onPurged: () => called.push('purged'),
  };
  const topicListeners = new TopicListeners([listener], world.machine.env);
  topicListeners.follow(world.broker.image);
  world.broker.services.metadata.onImage((before, image) => {
    heard.push(...topicEvents(before, image).map(({ kind }) => kind));
    topicListeners.follow(image);
  });
  const topic = { name: 't', partitionCount: 1, replicationFactor: 1, configs: {} };
  await world.run(useCases.createTopics([topic], false));
  await world.run(useCases.createPartitions([{ name: 't', totalCount: 2 }], false));
  await world.run(useCases.deleteTopics([{ name: 't' }]));
  await world.run(useCases.undeleteTopic({ name: 't', newName: 'u', topicId: '', configs: {} }));
  await world.run(useCases.deleteTopics([{ name: 'u' }], true));
  expect(heard).toEqual(['created', 'partitionsAdded', 'deleted', 'undeleted', 'purged']);
  expect(called).toEqual(['deleted', 'purged']);
});

test('a leadership that begins long after its metadata concerns only the queues of its topic', async () => {
  const { cluster, admin, run, env, pass } = await queueWorld();
  await cluster.addTopic('other');
  await run(admin.createQueue('bystander', { topics: ['other'] }));
  const told: string[][] = [];
  const listener = { follow: (queues) => told.push([...queues].sort()) };
  const topicListeners = new TopicListeners([listener], env);
  topicListeners.follow(cluster.servers.node(1).server.image);
  topicListeners.leadershipBegan('t');
  topicListeners.leadershipBegan('t');
  await pass(1);
  expect(told).toEqual([['bystander', 'q'], ['q']]);
});
