import { expect, test } from 'vitest';
import { type BackupWorld, backupWorld } from '../backup-world.ts';
import { twoSites } from '../standby/two-sites.ts';

const DAY = '86400000';
const MONTH = '2592000000';
const UNCONFIRMED = (text) => ({
  code: 'POLICY_VIOLATION',
  message: expect.stringContaining(text),
});

const settingOf = async ({ run, admin }: BackupWorld, key = 'retention.ms') =>
  (await run(admin.describeConfigs(['u'])))[0].entries.find((each) => each.name === key);

const change = ({ run, admin }: BackupWorld, set) =>
  run(admin.alterConfigs([{ name: 'u', set }], { force: true }));

async function backedUp(configs, given?: BackupWorld) {
  const world = given ?? (await backupWorld());
  await world.run(world.admin.createTopic({ name: 'u', configs }));
  await world.send('u', ['a=1']);
  const { id: backup } = await world.backUp();
  await world.pass(1_000);
  return { world, backup };
}

test.each([
  ['retention.ms', DAY, MONTH],
  ['retention.ms', DAY, '-1'],
  ['retention.bytes', '1000000', '-1'],
])('an older backup with %s=%s gets the %s of the newest', async (key, was, is) => {
  const { world, backup } = await backedUp({ [key]: was });
  await change(world, { [key]: is });
  await world.backUp();
  const [other, revived] = [await world.another(), await world.another()];
  await other.restore({ backup });
  expect((await settingOf(other, key)).value).toBe(is);
  await revived.restore({ backup, revives: true });
  expect((await settingOf(revived, key)).value).toBe(was);
});

test('a retention that was lowered after the backup is undone', async () => {
  const { world, backup } = await backedUp({ 'retention.ms': MONTH });
  await change(world, { 'retention.ms': DAY });
  await world.backUp();
  const other = await world.another();
  await other.restore({ backup });
  expect((await settingOf(other)).value).toBe(MONTH);
});

test('a topic gets the longer retention that it had at its deletion', async () => {
  const { world } = await backedUp({ 'retention.ms': DAY });
  await change(world, { 'retention.ms': MONTH });
  await world.run(world.admin.deleteTopic('u'));
  await world.restore({ topic: 'u' });
  expect((await settingOf(world)).value).toBe(MONTH);
});

test('a topic goes on inheriting a default that its cluster has raised', async () => {
  const { world } = await backedUp({});
  await world.run(world.admin.alterBrokerConfigs({ set: { 'log.retention.ms': MONTH } }));
  await world.run(world.admin.deleteTopic('u', { purge: true }));
  await world.restore({ topic: 'u' });
  expect(await settingOf(world)).toMatchObject({ value: MONTH, source: 'cluster' });
});

test('an older backup brings back no default that has become longer', async () => {
  const world = await backupWorld();
  await world.run(world.admin.alterBrokerConfigs({ set: { 'log.retention.ms': DAY } }));
  const { backup } = await backedUp({}, world);
  await world.run(world.admin.alterBrokerConfigs({ unset: ['log.retention.ms'] }));
  await world.backUp();
  const other = await world.another();
  const { plan } = await other.restore({ backup });
  expect(plan.settings['log.retention.ms']).toBe('604800000');
  expect((await settingOf(other)).value).toBe('604800000');
});

test('a promotion of an older backup gets the longer retention', async () => {
  const { original, standby, follow } = await twoSites();
  const { backup } = await backedUp({ 'retention.ms': DAY }, original);
  await follow();
  await change(original, { 'retention.ms': MONTH });
  await original.backUp();
  await standby.restore({ backup });
  expect((await settingOf(standby)).value).toBe(MONTH);
});

test('a shorter retention in the options needs a confirmation', async () => {
  const { world } = await backedUp({});
  const other = await world.another();
  const configs = { 'retention.ms': '365' };
  await expect(other.restore({ configs })).rejects.toMatchObject(UNCONFIRMED('365 milliseconds'));
  await other.restore({ configs, force: true });
  expect((await settingOf(other)).value).toBe('365');
});

test('so does a compaction that was switched off after the backup', async () => {
  const { world, backup } = await backedUp({ 'cleanup.policy': 'compact' });
  await change(world, { 'cleanup.policy': 'delete' });
  await world.backUp();
  const other = await world.another();
  await expect(other.restore({ backup })).rejects.toMatchObject(UNCONFIRMED('only the newest'));
  await other.restore({ backup, configs: { 'cleanup.policy': 'delete', 'retention.ms': '-1' } });
  expect((await settingOf(other, 'cleanup.policy')).value).toBe('delete');
});
