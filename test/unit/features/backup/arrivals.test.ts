import { expect, test } from 'vitest';
import { backupWorld } from './backup-world.ts';
import { twoSites } from './standby/two-sites.ts';

const MINUTE_MS = 60_000;
const configs = { 'retention.ms': 20 * MINUTE_MS };
const settings = { 'log.retention.check.interval.ms': '30000', 'min.insync.replicas': '1' };
const LONG_AGO = { timestampMs: 1e12 };

async function addTopic(world, name) {
  await world.cluster.addTopic(name);
  await world.run(world.admin.alterConfigs([{ name, set: configs }]));
}

/** The number of records in each topic after so many more minutes. */
async function countsAfter(world, minutes, ...topics) {
  await world.pass(minutes * MINUTE_MS);
  const counts = [];
  for (const topic of topics) counts.push((await world.read(topic)).length);
  return counts;
}

test('a move keeps the time that a record had, whether it came late or not', async () => {
  const world = await backupWorld({ nodes: 2, settings });
  for (const name of ['late', 'prompt']) await addTopic(world, name);
  await world.send('late', ['a=1'], LONG_AGO);
  await world.send('prompt', ['a=1']);
  await world.pass(10 * MINUTE_MS);
  for (const name of ['late', 'prompt']) await world.cluster.move(name, 0, 2);
  expect(await countsAfter(world, 9, 'late', 'prompt')).toEqual([1, 1]);
  expect(await countsAfter(world, 2, 'late', 'prompt')).toEqual([0, 0]);
});

test('a restore and an undelete are arrivals', async () => {
  const world = await backupWorld({ settings });
  await addTopic(world, 't');
  await world.send('t', ['a=1']);
  await world.backUp();
  await world.run(world.admin.deleteTopic('t'));
  await world.pass(30 * MINUTE_MS);
  await world.restore({ topic: 't', as: 'u' });
  await world.run(world.admin.undeleteTopic('t'));
  await world.pass(2000);
  await world.cluster.killNode(1);
  await world.cluster.startNode(1);
  expect(await countsAfter(world, 19, 't', 'u')).toEqual([1, 1]);
  expect(await countsAfter(world, 3, 't', 'u')).toEqual([0, 0]);
});

test('a standby keeps the time that a record had', async () => {
  const { original, standby, sync } = await twoSites({ settings }, { settings });
  for (const name of ['late', 'prompt']) await addTopic(original, name);
  await original.send('late', ['a=1'], LONG_AGO);
  await original.send('prompt', ['a=1']);
  await standby.pass(10 * MINUTE_MS);
  await sync();
  await standby.restore();
  expect(await countsAfter(standby, 8, 'late', 'prompt')).toEqual([1, 1]);
  expect(await countsAfter(standby, 3, 'late', 'prompt')).toEqual([0, 0]);
});
