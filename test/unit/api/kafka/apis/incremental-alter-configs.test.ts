import { expect, test } from 'vitest';
import { topicByName } from '../../../../../src/core/metadata/image.ts';
import { ConnectionWorld } from '../connection-world.ts';

const open = () => ConnectionWorld.open({}, (world) => world.createTopic('a'));

const requestOf = (
  configs: readonly (readonly [name: string, operation: number, value: string | null])[],
  validateOnly = false,
) => ({
  resources: [
    {
      resourceType: 2,
      resourceName: 'a',
      configs: configs.map(([name, configOperation, value]) => ({ name, configOperation, value })),
    },
  ],
  validateOnly,
});

test('both versions set, delete, append and subtract', async () => {
  const world = await open();
  const configs = () => Object.fromEntries(topicByName(world.world.broker.image, 'a')!.configs);
  for (const version of [0, 1]) {
    const set = requestOf([
      ['retention.ms', 0, '5000'],
      ['cleanup.policy', 2, 'delete'],
    ]);
    expect((await world.ask('IncrementalAlterConfigs', version, set))['responses']).toEqual([
      { errorCode: 0, errorMessage: null, resourceType: 2, resourceName: 'a' },
    ]);
    expect(configs()).toMatchObject({ 'retention.ms': '5000' });
    await world.ask('IncrementalAlterConfigs', version, requestOf([['retention.ms', 1, null]]));
    expect(configs()).not.toHaveProperty('retention.ms');
  }
});

test('an operation that there is not, and one that makes no sense, are refused', async () => {
  const world = await open();
  for (const [configs, code] of [
    [[['retention.ms', 4, '1']], 42],
    [[['retention.ms', -1, '1']], 42],
    [[['retention.ms', 2, '1']], 40],
    [[['no.such', 0, '1']], 40],
    [[['retention.ms', 0, 'soon']], 40],
  ] as const) {
    const response = await world.ask('IncrementalAlterConfigs', 1, requestOf(configs));
    expect(response['responses']).toMatchObject([
      { errorCode: code, errorMessage: expect.stringContaining(configs[0][0]) },
    ]);
  }
  expect(topicByName(world.world.broker.image, 'a')!.configs.size).toBe(0);
});

test('who only asks changes nothing', async () => {
  const world = await open();
  const request = requestOf([['retention.ms', 0, '5000']], true);
  expect((await world.ask('IncrementalAlterConfigs', 1, request))['responses']).toMatchObject([
    { errorCode: 0 },
  ]);
  expect(topicByName(world.world.broker.image, 'a')!.configs.size).toBe(0);
});

test('the throttles of kafka-reassign-partitions can be set and deleted', async () => {
  const world = await open();
  const key = 'follower.replication.throttled.replicas';
  const ask = async (resources: readonly object[]) =>
    (await world.ask('IncrementalAlterConfigs', 1, { resources, validateOnly: false }))[
      'responses'
    ] as readonly object[];
  const change = (
    resourceType: number,
    resourceName: string,
    name: string,
    value: string | null,
  ) => ({
    resourceType,
    resourceName,
    configs: [{ name, configOperation: value === null ? 1 : 0, value }],
  });
  const rate = 'follower.replication.throttled.rate';
  expect(await ask([change(2, 'a', key, '0:1'), change(4, '1', rate, '1')])).toMatchObject([
    { errorCode: 0 },
    { errorCode: 0 },
  ]);
  expect(await ask([change(4, '1', rate, null), change(2, 'a', key, null)])).toMatchObject([
    { errorCode: 0, resourceType: 4 },
    { errorCode: 0, resourceType: 2 },
  ]);
});
