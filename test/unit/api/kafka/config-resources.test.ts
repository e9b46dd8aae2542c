import { expect, test } from 'vitest';
import { topicByName } from '../../../../src/core/metadata/image.ts';
import { item } from '../../core/broker/broker-world.ts';
import { makeBatch } from '../../core/log/log-world.ts';
import { ConnectionWorld } from './connection-world.ts';

const open = () =>
  ConnectionWorld.open({}, async (world) => {
    await world.createTopic('a');
    await world.createTopic('b');
  });

const resource = (resourceType: number, resourceName: string, value = '1000') => ({
  resourceType,
  resourceName,
  configs: [{ name: 'retention.ms', value }],
});

test('resources are answered in order, whether they are topics, brokers or nothing', async () => {
  const world = await open();
  const own = String(world.world.broker.nodeId);
  for (let version = 0; version <= 2; version++) {
    const response = await world.ask('AlterConfigs', version, {
      resources: [
        resource(16, 'client'),
        resource(2, 'a'),
        resource(4, own),
        resource(2, 'nowhere'),
        resource(4, '77'),
        resource(2, 'b', 'soon'),
      ],
      validateOnly: false,
    });
    expect(response['responses']).toMatchObject([
      { resourceType: 16, resourceName: 'client', errorCode: 42 },
      { resourceType: 2, resourceName: 'a', errorCode: 0, errorMessage: null },
      { resourceName: own, errorCode: 42, errorMessage: expect.stringContaining('need a restart') },
      { resourceName: 'nowhere', errorCode: 3 },
      { resourceName: '77', errorCode: 42, errorMessage: expect.stringContaining('"77"') },
      { resourceName: 'b', errorCode: 40 },
    ]);
  }
});

test('what is not named goes back to its default', async () => {
  const world = await open();
  const alter = (configs: readonly object[]) =>
    world.ask('AlterConfigs', 2, {
      resources: [{ resourceType: 2, resourceName: 'a', configs }],
      validateOnly: false,
    });
  const configs = () => Object.fromEntries(topicByName(world.world.broker.image, 'a')!.configs);
  await alter([{ name: 'retention.ms', value: '1000' }]);
  await alter([{ name: 'retention.bytes', value: '2000' }]);
  expect(configs()).toEqual({ 'retention.bytes': '2000' });
});

test('more resources than one step takes are all answered, in order', async () => {
  const world = await open();
  const resources = Array.from({ length: 1001 }, (_, at) =>
    resource(2, at === 1000 ? 'a' : `no-${at}`),
  );
  const { responses } = await world.ask('AlterConfigs', 2, { resources, validateOnly: false });
  expect(responses.map(({ errorCode }) => errorCode)).toEqual([...Array(1000).fill(3), 0]);
});

test.each(['deletion.protection', 'errors.deadletterqueue.group.enable'])(
  '%s stays unless the request names it',
  async (key) => {
    const world = await open();
    async function after(name: string, value: string) {
      const resources = [{ resourceType: 2, resourceName: 'a', configs: [{ name, value }] }];
      await world.ask('AlterConfigs', 2, { resources, validateOnly: false });
      return Object.fromEntries(topicByName(world.world.broker.image, 'a')!.configs);
    }
    await after(key, 'true');
    expect(await after('retention.ms', '1000')).toEqual({ [key]: 'true', 'retention.ms': '1000' });
    expect(await after(key, 'false')).toEqual({ [key]: 'false' });
  },
);

test('the default of a kind has the source that MirrorMaker copies and Terraform ignores', async () => {
  const world = await open();
  const configs = [{ name: 'key.index', value: 'events' }];
  await world.ask('CreateTopics', 5, {
    topics: [{ name: 's', numPartitions: 1, replicationFactor: 1, assignments: [], configs }],
    timeoutMs: 5_000,
    validateOnly: false,
  });
  const { results } = await world.ask('DescribeConfigs', 1, {
    resources: [{ resourceType: 2, resourceName: 's', configurationKeys: ['retention.ms'] }],
    includeSynonyms: false,
  });
  expect(results[0].configs).toMatchObject([{ value: '-1', configSource: 3 }]);
});

test('who may write to a store is shown as read-only, so that no mirror copies it', async () => {
  const world = await open();
  await world.world.createTopic('s', 1, { 'key.index': 'events' });
  const configurationKeys = ['allowed.writes', 'key.index'];
  const { results } = await world.ask('DescribeConfigs', 1, {
    resources: [{ resourceType: 2, resourceName: 's', configurationKeys }],
    includeSynonyms: false,
  });
  expect(results[0].configs.filter(({ readOnly }) => readOnly)).toMatchObject([
    { name: 'allowed.writes', value: 'appends' },
  ]);
});

test('an explicit short retention takes effect, except on a protected topic with records', async () => {
  const world = await open();
  await world.world.produce([item('a', 0, makeBatch()), item('b', 0, makeBatch())]);
  const alter = async (...resources: object[]) =>
    (await world.ask('AlterConfigs', 2, { resources, validateOnly: false }))['responses'];
  await alter({ ...resource(2, 'b'), configs: [{ name: 'deletion.protection', value: 'true' }] });
  expect(await alter(resource(2, 'a'), resource(2, 'b'))).toMatchObject([
    { errorCode: 0 },
    { errorCode: 44, errorMessage: expect.stringContaining('deletion.protection=true') },
  ]);
});
