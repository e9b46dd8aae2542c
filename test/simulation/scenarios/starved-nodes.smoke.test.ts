import { expect, test } from 'vitest';
import { IDS, SickCluster } from './sick-cluster.ts';

async function starve(cluster: SickCluster, ids: readonly number[]): Promise<void> {
  for (const id of ids) {
    await cluster.freeze(id, 2_000);
    await cluster.pass(350);
  }
}

const fences = async (cluster: SickCluster) => (await cluster.events('broker-fenced')).length;

test.each([1, 2, 3])('nodes that pause in turn stop fencing each other, seed %i', async (seed) => {
  const cluster = await SickCluster.open({}, seed);
  await starve(cluster, IDS);
  await cluster.pass(1_000);
  const before = await fences(cluster);
  expect(before).toBeGreaterThan(0);
  await starve(cluster, [...IDS, ...IDS, ...IDS]);
  expect(await fences(cluster)).toBe(before);
  cluster.expectInSync(...IDS);
});

test('a calm controller is patient only with the broker that has paused', async () => {
  const cluster = await SickCluster.open();
  const [, starved, calm] = cluster.roles;
  await starve(cluster, [starved, starved, starved]);
  expect(await fences(cluster)).toBe(1);
  await starve(cluster, [calm]);
  expect(await fences(cluster)).toBe(2);
});

test('starved voters keep a controller that pauses', async () => {
  const cluster = await SickCluster.open();
  await starve(cluster, IDS);
  await cluster.pass(2_000);
  const controller = await cluster.controller(1);
  await cluster.freeze(controller, 1_200);
  await cluster.pass(1_000);
  expect(await cluster.controller(1)).toBe(controller);
});

test('a starved node is still fenced when it stays frozen, and at once when it ends', async () => {
  const cluster = await SickCluster.open();
  const [, starved] = cluster.roles;
  await starve(cluster, [starved]);
  await cluster.freeze(starved, 6_500);
  await cluster.pass(2_000);
  expect(await fences(cluster)).toBe(2);
  cluster.crash(starved);
  await cluster.pass(1_000);
  expect(await fences(cluster)).toBe(3);
});
