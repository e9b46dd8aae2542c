import { expect, test } from 'vitest';
import type { RestoreOptions } from '../../../../src/backup/restore.ts';
import { type BackupWorld, backupWorld } from '../backup-world.ts';

const warningsOf = async (world: BackupWorld, options: RestoreOptions = {}) =>
  (await world.restore({ ...options, isDryRun: true })).plan.warnings.join('\n');

async function backedUp(configs: Record<string, string> = {}) {
  const world = await backupWorld();
  await world.run(world.admin.createTopic({ name: 't', partitionCount: 1, configs }));
  await world.send('t', ['k=a', 'k=b', 'k=c']);
  return { world, id: (await world.backUp()).id };
}

test('the plan names the last backup before a topic became a compacted one', async () => {
  const { world, id } = await backedUp();
  await world.run(world.admin.alterConfigs([{ name: 't', set: { 'cleanup.policy': 'compact' } }]));
  await world.backUp();
  await world.backUp();
  const other = await world.another();
  for (const options of [{}, { topic: 't' }])
    expect(await warningsOf(other, options)).toMatch(`t was not compacted up to backup ${id}`);
});

test.for([
  ['-1', '-1', true],
  ['9000000', '8000000', true],
  ['9000000', '9000000', false],
])('with retention.ms %s and then %s a small loss is named: %s', async ([was, is, isNamed]) => {
  const { world } = await backedUp({ 'retention.ms': was });
  await world.run(world.admin.alterConfigs([{ name: 't', set: { 'retention.ms': is } }]));
  await world.backUp();
  await world.cluster.deleteRecords('t', 0, 1);
  await world.backUp();
  expect((await warningsOf(await world.another())).includes('has 1 record of t')).toBe(isNamed);
});

test.for([false, true])('a group is newer than the backup, purge %s', async (purge) => {
  const { world } = await backedUp();
  await world.run(world.admin.resetGroupOffsets('new', [{ topic: 't', to: 'latest' }]));
  await world.run(world.admin.deleteTopic('t', { purge }));
  const warnings = await warningsOf(world, { topic: 't', keepsProgress: true });
  expect(warnings.includes('began to read it after the backup')).toBe(purge);
});

test('the plan warns if a topic has got more partitions since', async () => {
  const { world } = await backedUp();
  await world.run(world.admin.createPartitions([{ name: 't', totalCount: 4 }]));
  await world.run(world.admin.deleteTopic('t'));
  expect(await warningsOf(world, { topic: 't' })).toMatch('t gets 1 partition, and had 4');
});

test.for([false, true])('a second restore warns of the later records, purge %s', async (purge) => {
  const other = await (await backedUp()).world.another();
  await other.restore();
  await other.send('t', ['k=d']);
  await other.run(other.admin.deleteTopic('t', { purge }));
  const warnings = await warningsOf(other, { topic: 't' });
  expect(warnings).toMatch('t will lack what was written');
  expect(warnings.includes('undelete t')).toBe(!purge);
});

test('an erased key is named though the newest backup lacks its marker', async () => {
  const world = await backupWorld();
  await world.run(world.admin.createEventStore('e'));
  const events = world.client.eventStore('e', { value: 'string' });
  await world.run(events.append('ann', ['x'], { expected: 'any' }));
  const options = { topic: 'e', backup: (await world.backUp()).id };
  await world.run(events.erase('ann'));
  await world.backUp();
  await world.run(world.admin.deleteTopic('e', { purge: true }));
  await world.backUp();
  expect(await warningsOf(world, options)).toMatch('erased since: ann');
  await world.restore(options);
  await world.backUp();
  expect(await warningsOf(world, { ...options, as: 'copy' })).toMatch(/since: ann.*\n.*any key/);
});
