import { expect, test } from 'vitest';
import type { RestoreOptions } from '../../../../../src/features/backup/restore.ts';
import { type BackupWorld, backupWorld } from '../backup-world.ts';
import { moment } from './readers.ts';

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
  await world.run(
    world.admin.alterConfigs([{ name: 't', set: { 'cleanup.policy': 'compact' } }], {
      force: true,
    }),
  );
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
  await world.run(
    world.admin.alterConfigs([{ name: 't', set: { 'retention.ms': is } }], { force: true }),
  );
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
  expect(warnings.includes('the cluster may not know all groups of t')).toBe(purge);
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

test('a restore to a time names the keys that it lacks for a later erasure', async () => {
  const world = await backupWorld();
  await world.run(world.admin.createEventStore('e'));
  const events = world.client.eventStore('e', { value: 'string' });
  for (const key of ['ann', 'bob']) await world.run(events.append(key, ['x'], { expected: 'any' }));
  await world.run(events.erase('ann'));
  const untilMs = await moment(world);
  await world.run(events.erase('bob'));
  await world.backUp();
  const warnings = await warningsOf(world, { topic: 'e', as: 'u', untilMs });
  expect(warnings).toMatch('1 key erased after that time: bob;');
});

test('a restore to a time warns unless a backup shows that the store was filled by then', async () => {
  const world = await backupWorld();
  await world.run(world.admin.createEventStore('e'));
  const warned: boolean[] = [];
  const times = [await moment(world)];
  for (const set of [
    {},
    { 'copy.source': 'import', 'copy.incomplete': 'true' },
    { 'copy.incomplete': 'false' },
  ]) {
    await world.run(
      world.admin.alterConfigs([{ name: 'e', set: { 'segment.ms': '9000000', ...set } }]),
    );
    await world.backUp();
    times.push(await moment(world));
  }
  for (const untilMs of times)
    warned.push(/filled by a copy/.test(await warningsOf(world, { topic: 'e', as: 'u', untilMs })));
  expect(warned).toEqual([true, true, true, false]);
});

test('an erased key is named though the newest backup lacks its marker', async () => {
  const world = await backupWorld();
  await world.run(world.admin.createEventStore('e'));
  const events = world.client.eventStore('e', { value: 'string' });
  await world.run(events.append('ann', ['x'], { expected: 'any' }));
  const options = { topic: 'e', backup: (await world.backUp()).id, revives: true };
  await world.run(events.erase('ann'));
  await world.backUp();
  await world.run(world.admin.deleteTopic('e', { purge: true }));
  await world.backUp();
  expect(await warningsOf(world, options)).toMatch('erased since: ann');
  await world.restore(options);
  await world.backUp();
  expect(await warningsOf(world, { ...options, as: 'copy' })).toMatch(/since: ann.*\n.*any key/);
});

test('the plan names compaction that was switched on and off again', async () => {
  const { world, id } = await backedUp({ 'segment.ms': '1000', 'min.cleanable.dirty.ratio': '0' });
  const setPolicy = (policy: string) =>
    world.run(
      world.admin.alterConfigs([{ name: 't', set: { 'cleanup.policy': policy } }], { force: true }),
    );
  const untilMs = world.env.clock.wallMs();
  await world.pass(2_000);
  await setPolicy('compact');
  for (const text of ['k=d', 'k=e', 'k=f']) {
    await world.send('t', [text]);
    await world.pass(60_000);
  }
  await setPolicy('delete');
  await world.backUp();
  await world.backUp();
  const other = await world.another();
  await world.restore({ topic: 't', as: 'u', untilMs });
  expect(await world.read('u'), world.warnings.join()).toEqual(['0:k=a', '1:k=b', '2:k=c']);
  await other.restore();
  expect(await other.read('t')).not.toContain('0:k=a');
  expect(other.warnings.join()).toMatch(`t was not compacted up to backup ${id}`);
});

test('a small loss is named though the short retention was taken back', async () => {
  const { world } = await backedUp({ 'retention.ms': '9000000' });
  for (const ms of ['8000000', '9000000']) {
    await world.run(
      world.admin.alterConfigs([{ name: 't', set: { 'retention.ms': ms } }], { force: true }),
    );
    await world.cluster.deleteRecords('t', 0, 1);
    await world.backUp();
  }
  expect(await warningsOf(await world.another())).toMatch('has 1 record of t');
});

test.for([false, true])('a later import has old timestamps, strict %s', async (isStrict) => {
  const { world } = await backedUp();
  const untilMs = world.env.clock.wallMs();
  await world.pass(2_000);
  const { id } = await world.backUp();
  await world.send('t', ['k=x', 'k=y'], { timestampMs: untilMs - 1 });
  await world.backUp();
  const options = { topic: 't', untilMs, isStrict };
  await world.restore({ ...options, as: 'u' });
  expect(await world.read('u')).toHaveLength(5);
  expect(world.warnings.join()).toMatch(
    new RegExp(`keeps 2 records written after.*--backup ${id}`),
  );
  await world.restore({ ...options, as: 'v', backup: id });
  expect(await world.read('v')).toHaveLength(3);
});

test.for([
  ['a time', true],
  ['a time', false],
  ['a backup', true],
] as const)('a group has gone on since %s, past deleted records: %s', async ([mode, isDeleted]) => {
  const { world } = await backedUp();
  const moveTo = (to: 'earliest' | 'latest') =>
    world.run(world.admin.resetGroupOffsets('g', [{ topic: 't', to }]));
  await moveTo('earliest');
  const { id } = await world.backUp();
  const untilMs = world.env.clock.wallMs();
  await world.pass(2_000);
  if (isDeleted) await world.cluster.deleteRecords('t', 0, 3);
  await moveTo('latest');
  if (mode === 'a time') await world.backUp();
  await world.run(world.admin.deleteTopic('t'));
  const options = mode === 'a time' ? { untilMs } : { backup: id, keepsProgress: true };
  const { plan } = await world.restore({ topic: 't', ...options });
  expect(plan.groups).toMatchObject([{ offsets: [{ offset: 3 }] }]);
  expect(plan.warnings.join().includes('deleted before group g had read')).toBe(isDeleted);
});

test('losses that look like retention are named, too, and so is a later setting', async () => {
  const world = await backupWorld();
  await world.cluster.addTopic('t');
  await world.send('t', Array(9).fill('k=v'));
  for (const offset of [0, 2, 3]) {
    await world.cluster.deleteRecords('t', 0, offset);
    await world.backUp();
  }
  const other = await world.another();
  await other.restore({ isDryRun: true });
  expect(other.warnings).toEqual([expect.stringContaining('probably by retention: t (3)')]);
  await world.run(world.admin.alterConfigs([{ name: 't', set: { 'segment.ms': '1d' } }]));
  await world.run(world.admin.deleteTopic('t'));
  await world.restore({ topic: 't', isDryRun: true });
  expect(world.warnings.join()).toMatch(/another segment.ms.*2 records.*other backups 1 more/);
});
