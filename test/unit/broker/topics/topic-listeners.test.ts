import { expect, test } from 'vitest';
import { TopicListeners } from '../../../../src/broker/topics/topic-listeners.ts';
import { topicEvents } from '../../../../src/metadata/topic-events.ts';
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
