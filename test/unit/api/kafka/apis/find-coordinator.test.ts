import { expect, test } from 'vitest';
import { ConnectionWorld } from '../connection-world.ts';

const find = (world, version, more = {}) =>
  world.ask('FindCoordinator', version, { key: 'g', keyType: 0, coordinatorKeys: ['g'], ...more });

test.each([0, 1, 3])('version %i tells the coordinator of one group', async (version) => {
  const told = await find(await ConnectionWorld.open(), version);
  expect(told).toMatchObject({ errorCode: 0, nodeId: 1, host: 'broker.example', port: 9092 });
});

test.each([4, 5])(
  'version %i tells those of many, in the order of the question',
  async (version) => {
    const world = await ConnectionWorld.open();
    const { coordinators } = await find(world, version, { coordinatorKeys: ['b', '', 'a'] });
    expect(coordinators).toMatchObject([
      { key: 'b', errorCode: 0, nodeId: 1, host: 'broker.example', port: 9092 },
      { key: '', errorCode: 0, nodeId: 1 },
      { key: 'a', errorCode: 0, nodeId: 1 },
    ]);
  },
);

test('there are no coordinators of other key types', async () => {
  const told = await find(await ConnectionWorld.open(), 1, { keyType: 2 });
  expect(told).toMatchObject({ errorCode: 42, nodeId: -1 });
  expect(told.errorMessage).toMatch(/no coordinators of key type 2/);
});

test('a coordinator that clients of the listener cannot reach is not available', async () => {
  const world = await ConnectionWorld.open();
  world.reachable = [2];
  const told = await find(world, 2);
  expect(told).toMatchObject({ errorCode: 15, nodeId: -1 });
  expect(told.errorMessage).toMatch(/node 1 coordinates the group, but has no listener/);
});
