import { expect, test } from 'vitest';
import { Dependants } from '../../../../src/broker/dependants/dependants.ts';
import { BrokerWorld } from '../broker-world.ts';

test('a dependant hears of each event in the life of a topic once', async () => {
  const world = await BrokerWorld.open();
  const { useCases } = world;
  const heard = [];
  const responses = new Proxy({}, { get: (_, kind) => () => heard.push(kind) });
  const dependants = new Dependants([{ responses, follow() {} }], world.machine.env);
  dependants.follow(world.broker.image);
  world.broker.services.metadata.onImage((_, image) => dependants.follow(image));
  const topic = { name: 't', partitionCount: 1, replicationFactor: 1, configs: {} };
  await world.run(useCases.createTopics([topic], false));
  await world.run(useCases.createPartitions([{ name: 't', totalCount: 2 }], false));
  await world.run(useCases.deleteTopics([{ name: 't' }]));
  await world.run(useCases.undeleteTopic({ name: 't', newName: 'u', topicId: '', configs: {} }));
  await world.run(useCases.deleteTopics([{ name: 'u' }], true));
  expect(heard).toEqual(['created', 'partitionsAdded', 'deleted', 'undeleted', 'purged']);
});
