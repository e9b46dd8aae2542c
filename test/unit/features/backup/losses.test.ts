import { expect, test } from 'vitest';
import { backupWorld } from './backup-world.ts';

test('create names records that no backup has, and prune counts those that it gives up', async () => {
  const world = await backupWorld();
  for (const topic of ['cut', 'gone', 'whole']) {
    await world.cluster.addTopic(topic);
    await world.send(topic, ['a=1', 'b=2']);
  }
  await world.backUp();
  await world.send('cut', ['c=3']);
  await world.cluster.deleteRecords('cut', 0, 2);
  await world.backUp();
  expect(world.warnings).toEqual([]);
  await world.send('cut', ['d=4', 'e=5']);
  await world.cluster.deleteRecords('cut', 0, 4);
  await world.run(world.admin.deleteTopic('gone'));
  await world.backUp();
  expect(world.warnings).toEqual([expect.stringContaining('records of cut were deleted before')]);
  expect((await world.prune({ keep: 2, isDryRun: true })).lost).toEqual([
    { topic: 'cut', records: 2 },
  ]);
  expect((await world.prune()).lost).toEqual([
    { topic: 'cut', records: 3 },
    { topic: 'gone', records: 2 },
  ]);
});

test('create warns of a backup from a fast clock', async () => {
  const world = await backupWorld();
  await world.archive.complete({ ...(await world.backUp()), id: '29990101T000000.000Z' });
  await world.backUp();
  expect(world.warnings).toEqual([expect.stringContaining('lies in the future')]);
});
