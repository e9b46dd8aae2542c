import { expect, test } from 'vitest';
import { planText } from '../../../../../src/cli/commands/lazy/restore-plan-text.ts';
import { type BackupWorld, backupWorld, large } from '../backup-world.ts';
import { drain, offsetsOf } from './readers.ts';

const positionOf = async (world: BackupWorld) =>
  (await world.run(world.depsOf(world.client).cluster.snapshot())).image.position;

/** Queue q and group g were behind `a` at the backup, and have finished `b` since. */
async function aheadOfTheBackup() {
  const world = await backupWorld();
  const { run, admin } = world;
  const finish = async () => {
    await drain(world, 'q');
    await run(admin.resetGroupOffsets('g', [{ topic: 't', to: 'latest' }]));
  };
  await world.cluster.addTopic('t');
  await run(admin.createQueue('q', { topics: ['t'] }));
  await world.send('t', ['k=a']);
  await finish();
  await world.send('t', ['k=b']);
  await run(world.producer.schedule({ topic: 't', value: 'x', delayMs: 1e7 }));
  await world.backUp();
  await finish();
  return world;
}

test('a dry run changes nothing, and has the plan of the real run', async () => {
  const world = await aheadOfTheBackup();
  const other = await world.another();
  const position = await positionOf(other);
  const { plan, topics } = await other.restore({ isDryRun: true });
  expect([await positionOf(other), topics]).toEqual([position, []]);
  expect(other.warnings).toEqual([
    'group g gets up to 1 record that it may have read after the backup',
    'queue q gets up to 1 job of t that it may have finished after the backup',
    't gets 1 scheduled record that may have been cancelled or replaced since',
  ]);
  const lines = planText(plan, plan.asOfMs).replace(/ +/g, ' ').split('\n');
  expect(lines).toEqual(
    expect.arrayContaining([
      expect.stringMatching(/^t 1 1 2 /),
      'g as in the backup 1',
      'q t as in the backup 1',
      't 1 0 0',
    ]),
  );
  expect((await other.restore()).plan).toEqual(plan);
});

test.for([
  [{ keepsProgress: false }, false, ['b#1'], /queue q repeats about 1 job/],
  [{}, true, ['b#1'], /queue q gets up to 1 job/],
  [{}, false, [], /varve topic undelete t/],
  [{ recordsOnly: true }, false, [], /group g gets no offsets/],
  [{ recordsOnly: true }, true, ['b#1'], /leaves out 1 scheduled record of t/],
])('with %o and purge %s a live queue gets %o', async ([options, purge, jobs, warning]) => {
  const world = await aheadOfTheBackup();
  await world.run(world.admin.deleteTopic('t', { purge }));
  const { plan } = await world.restore({ topic: 't', ...options });
  expect(await drain(world, 'q')).toEqual(jobs);
  expect(plan.queues).toMatchObject([{ jobs: jobs.length }]);
  expect(world.warnings.join('\n')).toMatch(warning);
});

test('a group goes back with a warning, or keeps its progress', async () => {
  const world = await aheadOfTheBackup();
  await world.run(world.admin.deleteTopic('t'));
  await world.restore({ topic: 't', isDryRun: true, keepsProgress: false });
  expect(world.warnings).toContainEqual(expect.stringContaining('group g goes back by 1 record'));
  await world.restore({ topic: 't', keepsProgress: true });
  expect(await offsetsOf(world, 'g')).toEqual([2]);
});

test.for([false, true])(
  'a queue that is newer than the backup repeats nothing, purge %s',
  async (purge) => {
    const world = await aheadOfTheBackup();
    const { run, admin } = world;
    await run(admin.createQueue('new', { topics: ['t'], backoff: { firstMs: 20_000 } }));
    await drain(world, 'new', (value) => value === 'a');
    await run(admin.deleteTopic('t', { purge }));
    await world.restore({ topic: 't' });
    await world.pass(30_000);
    await world.send('t', ['k=c']);
    expect(await drain(world, 'new')).toEqual(purge ? ['c#1'] : ['a#2', 'c#1']);
    expect(
      world.warnings.some((text) => text.includes('queue new has finished, so it skips the 2')),
    ).toBe(purge);
  },
);

test('a topic comes from the last backup that has it', async () => {
  const world = await aheadOfTheBackup();
  await world.cluster.removeTopic('t');
  await world.backUp();
  await world.restore({ topic: 't', as: 'u' });
  expect(await world.read('u')).toHaveLength(2);
  expect(world.warnings[0]).toContain('is the last that has topic t');
});

test.for([
  [{ configs: { 'retention.ms': '1000' } }, /store.*needs retention.ms=-1/],
  [{ replicationFactor: 2 }, /replica/],
])('%o is refused before the first change', async ([options, message]) => {
  const world = await backupWorld();
  await world.cluster.addTopic('archive');
  await world.run(world.admin.createEventStore('store'));
  await world.run(world.admin.createUser('ann', 'password of ann'));
  await world.backUp();
  const other = await world.another();
  const position = await positionOf(other);
  await expect(other.restore(options)).rejects.toThrow(message);
  expect(await positionOf(other)).toBe(position);
});

test('the settings and jobs of an interrupted run do not outlast it', async () => {
  const world = await backupWorld();
  const { run, admin, store } = world;
  await run(admin.createTopic({ name: 't', partitionCount: 1, configs: { 'retention.ms': '-1' } }));
  await run(admin.createQueue('q', { topics: ['t'], backoff: { firstMs: 20_000 } }));
  await world.send('t', large(30));
  await drain(world, 'q', () => true);
  await world.backUp();
  await world.pass(30_000);
  expect(await drain(world, 'q')).toHaveLength(30);
  await run(admin.deleteTopic('t'));
  store.before = (_, name) => {
    if (store.objects.get(name)?.length > 1e6) throw new Error('the store has failed');
  };
  const configs = { 'retention.ms': '1', 'retention.bytes': '1' };
  await expect(world.restore({ topic: 't', configs, force: true })).rejects.toThrow(
    'the store has failed',
  );
  store.heal();
  await world.restore({ topic: 't', keepsProgress: true });
  expect(world.log('t').config).toMatchObject({ retentionMs: -1, retentionBytes: -1 });
  expect(world.warnings).toContainEqual(expect.stringContaining('an earlier run gave topic t'));
  expect(await drain(world, 'q')).toHaveLength(0);
});

test('an older backup warns of the erased keys that it revives', async () => {
  const world = await backupWorld();
  await world.run(world.admin.createEventStore('e'));
  const events = world.client.eventStore('e', { value: 'string' });
  await world.run(events.append('ann', ['x'], { expected: 'any' }));
  const { id } = await world.backUp();
  await world.run(events.erase('ann', { ifFinished: false }));
  await world.backUp();
  const { plan } = await world.restore({ topic: 'e', as: 'new' });
  expect(plan).toMatchObject({ topics: [{ erasedKeys: 1 }], warnings: [] });
  await world.restore({ topic: 'e', as: 'old', backup: id, revives: true });
  expect(world.warnings).toEqual([expect.stringContaining('gets back the events of 1 key')]);
});

test('a resumed run removes the offsets that only the options of an earlier run gave', async () => {
  const world = await backupWorld();
  const { run, admin, store } = world;
  await world.cluster.addTopic('t');
  await world.send('t', ['k=a']);
  await world.backUp();
  await run(admin.resetGroupOffsets('g', [{ topic: 't', to: 'latest' }]));
  await run(admin.deleteTopic('t'));
  store.failAt(1);
  await expect(world.restore({ topic: 't', keepsProgress: true })).rejects.toThrow('has failed');
  store.heal();
  const { plan } = await world.restore({ topic: 't', keepsProgress: false });
  expect(plan.groups).toMatchObject([{ offsets: [], staleOffsets: [{ offset: 1 }] }]);
  expect(await offsetsOf(world, 'g')).toEqual([]);
  await run(admin.deleteTopic('t', { purge: true }));
  await run(admin.undeleteTopic('t'));
  await world.pass(1_000);
  expect(await offsetsOf(world, 'g')).toEqual([1]);
});

test('the lag of a group counts the partitions in which it has no offset', async () => {
  const world = await backupWorld();
  const { run, admin } = world;
  await run(admin.createTopic({ name: 't', partitionCount: 2 }));
  await world.send('t', ['k=a', 'k=b']);
  await run(admin.resetGroupOffsets('g', [{ topic: 't', partition: 1, to: 'latest' }]));
  await world.backUp();
  const { plan } = await (await world.another()).restore({ isDryRun: true });
  expect(plan.warnings).toEqual([expect.stringContaining('group g gets up to 2 records')]);
});

/** Queue q has put off `a` and finished `b`, and a backup has that. */
async function withJobPutOff() {
  const world = await backupWorld();
  await world.cluster.addTopic('t');
  await world.run(world.admin.createQueue('q', { topics: ['t'], backoff: { firstMs: 60_000 } }));
  await world.send('t', ['k=a', 'k=b']);
  await drain(world, 'q', (value) => value === 'a');
  return { world, first: await world.backUp() };
}

test('repeated and dropped jobs do not cancel out', async () => {
  const { world } = await withJobPutOff();
  await world.run(world.admin.resetQueue('q', { to: 'earliest' }));
  await drain(world, 'q', (value) => value === 'b');
  await world.run(world.admin.deleteTopic('t'));
  await world.restore({ topic: 't', isDryRun: true, keepsProgress: false });
  expect(world.warnings.join()).toMatch(/q repeats about 1 job.*q drops about 1 job/);
});

test('a deleted record is no job, and the plan warns if it comes back without being one', async () => {
  const { world, first } = await withJobPutOff();
  const { run, admin } = world;
  const planOf = async (options: object) =>
    (await world.restore({ topic: 't', isDryRun: true, ...options })).plan;
  await run(admin.deleteRecords([{ topic: 't', partition: 0, beforeOffset: 2 }]));
  const second = await world.backUp();
  await world.pass(60_000);
  await drain(world, 'q');
  await world.backUp();
  await run(admin.deleteTopic('t'));
  expect((await planOf({ backup: second.id })).queues).toMatchObject([{ jobs: 0 }]);
  expect((await planOf({ backup: first.id, keepsProgress: false })).warnings.join()).not.toMatch(
    'not as jobs',
  );
  for (const options of [{ backup: first.id, keepsProgress: true }, { untilMs: first.timeMs }])
    expect((await planOf(options)).warnings.join()).toMatch(/before queue q .* not as jobs/);
});

test.for([
  ['is in use', '1 key erased since: änn'],
  ['is deleted', '1 key erased since: änn'],
  ['is purged', 'any key that was erased after the newest backup'],
])('a key was erased after the newest backup, and its store %s', async ([fate, warning]) => {
  const world = await backupWorld();
  await world.run(world.admin.createEventStore('e'));
  const events = world.client.eventStore('e', { value: 'string' });
  await world.run(events.append('änn', ['x'], { expected: 'any' }));
  await world.backUp();
  await world.run(events.erase('änn', { ifFinished: false }));
  if (fate !== 'is in use')
    await world.run(world.admin.deleteTopic('e', { purge: fate === 'is purged' }));
  await world.restore({ topic: 'e', as: 'copy', isDryRun: true, revives: true });
  expect(world.warnings).toContainEqual(expect.stringContaining(warning));
});

test.for([
  ['deleted records', 2, (world) => world.cluster.deleteRecords('t', 0, 2)],
  [
    'a new topic',
    3,
    (world) => world.cluster.removeTopic('t').then(() => world.cluster.addTopic('t')),
  ],
])('after %s the plan names the last backup before the mistake', async ([_, lost, err]) => {
  const world = await backupWorld();
  await world.cluster.addTopic('t');
  await world.send('t', ['k=a', 'k=b', 'k=c']);
  await world.backUp();
  const { id } = await world.backUp();
  await err(world);
  await world.backUp();
  await world.backUp();
  const other = await world.another();
  for (const options of [{}, { topic: 't' }]) {
    const { plan } = await other.restore({ ...options, isDryRun: true });
    expect(plan.warnings).toContainEqual(
      expect.stringContaining(`backup ${id} has ${lost} records of t`),
    );
  }
});
