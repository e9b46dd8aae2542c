import { expect, test } from 'vitest';
import { partitionName } from '../../../../../src/base/model/ids.ts';
import { topicByName } from '../../../../../src/core/metadata/image.ts';
import { makeBatch } from '../../log/log-world.ts';
import { BrokerWorld, item, told } from '../broker-world.ts';

/**
 * Topics `t` and `other` with a record each. Records expire after a second unless a topic says
 * otherwise.
 */
async function withRecords() {
  const world = await BrokerWorld.open({
    'log.retention.ms': '1000',
    'log.retention.check.interval.ms': '500',
  });
  const produce = (topic) => world.produce([item(topic, 0, makeBatch())]);
  for (const name of ['t', 'other']) {
    await world.createTopic(name, 1, {
      'retention.ms': '-1',
      'message.timestamp.type': 'LogAppendTime',
    });
    await produce(name);
  }
  /** As a controller with a bug would, without a trial. */
  const store = (record) => world.run(world.controller.write(() => ({ records: [record] })));
  return { world, produce, store };
}

test('a setting that cannot be read costs its topic alone, deletes nothing, and can be mended', async () => {
  const { world, produce, store } = await withRecords();
  const { topicId } = topicByName(world.broker.image, 't');
  await store({ type: 'topic-config', topicId, key: 'retention.ms', value: 'for ever' });
  await world.pass(5000);
  const [refused] = await produce('t');
  expect(refused.error.name).toBe('KAFKA_STORAGE_ERROR');
  expect(refused.detail).toMatch(/retention.ms: "for ever" is not valid.*varve topic alter/);
  expect(told(await produce('other'))).toEqual(['1 NONE']);
  expect(world.broker.services.replicas.unserved().map(partitionName)).toEqual(['t-0']);
  const described = world.useCases.describeTopicConfigs('t');
  expect(described.find(({ name }) => name === 'retention.ms').value).toBe('for ever');

  const mend = { name: 't', set: { 'retention.ms': '-1' }, unset: [] };
  await world.run(world.useCases.alterTopicConfigs([mend], false, true));
  expect(told(await produce('t'))).toEqual(['1 NONE']);
  expect(world.logs.log({ topic: 't', partition: 0 }).logStartOffset).toBe(0);
});

test('a default that cannot be read costs only the topics that use it', async () => {
  const { world, produce, store } = await withRecords();
  await world.createTopic('plain');
  await store({ type: 'broker-config', nodeId: null, key: 'log.retention.ms', value: '?' });
  expect(world.broker.services.replicas.unserved().map(partitionName)).toEqual(['plain-0']);
  const mend = { name: '', set: {}, unset: ['log.retention.ms'] };
  await world.run(world.useCases.alterBrokerConfigs([mend], false, true));
  expect(told(await produce('plain'))).toEqual(['0 NONE']);
});
