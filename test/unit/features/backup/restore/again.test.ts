import { expect, test } from 'vitest';
import { backupWorld } from '../backup-world.ts';
import { drain, moment, offsetsOf } from './readers.ts';

test.for([
  { purge: true, keepsProgress: true },
  { purge: true, keepsProgress: false },
  { purge: false, keepsProgress: true },
])('a second restore has more records than the first: %o', async ({ purge, keepsProgress }) => {
  const world = await backupWorld();
  const { run, admin } = world;
  const finish = async () => {
    await drain(world, 'q');
    await run(admin.resetGroupOffsets('g', [{ topic: 't', to: 'latest' }]));
  };
  await run(admin.createTopic({ name: 't', partitionCount: 1 }));
  await run(admin.createQueue('q', { topics: ['t'] }));
  await world.send('t', ['k=a']);
  const tooEarly = await moment(world);
  await world.send('t', ['k=b', 'k=c']);
  await finish();
  await world.send('t', ['k=d']);
  const untilMs = await moment(world);
  await world.backUp();
  await finish();
  await run(admin.deleteTopic('t', { purge }));
  await world.restore({ topic: 't', untilMs: tooEarly, keepsProgress });
  await run(admin.deleteTopic('t'));
  const { warnings } = (await world.restore({ topic: 't', untilMs, keepsProgress })).plan;
  expect(await drain(world, 'q')).toEqual(purge ? ['d#1'] : []);
  expect(await offsetsOf(world, 'g')).toEqual([purge ? 3 : 4]);
  for (const text of ['queue q gets up to 1 job', 'group g gets up to 1 record'])
    expect(warnings.join().includes(text), text).toBe(purge);
});

test('a second restore keeps the unfinished jobs on both sides of the first end', async () => {
  const world = await backupWorld();
  const { run, admin } = world;
  await run(admin.createTopic({ name: 't', partitionCount: 1 }));
  await run(admin.createQueue('q', { topics: ['t'], backoff: { firstMs: 20_000 } }));
  await world.send('t', ['k=a', 'k=b']);
  const untilMs = await moment(world);
  await world.send('t', ['k=c', 'k=d']);
  await drain(world, 'q', (value) => value !== 'd');
  await world.backUp();
  await run(admin.deleteTopic('t', { purge: true }));
  await world.restore({ topic: 't', untilMs });
  await world.pass(60_000);
  await drain(world, 'q', (value) => value === 'b');
  await run(admin.deleteTopic('t'));
  await world.restore({ topic: 't', keepsProgress: true });
  await world.pass(60_000);
  expect(await drain(world, 'q')).toEqual(['b#3', 'c#2']);
});

test('the backups of a restored cluster warn of a time before its restore', async () => {
  const world = await backupWorld();
  await world.run(world.admin.createTopic({ name: 't', partitionCount: 1 }));
  await world.send('t', ['k=a']);
  const early = await moment(world);
  await world.backUp();
  const other = await world.another();
  await other.pass(60_000);
  await other.restore();
  other.store.objects.clear();
  await other.backUp();
  const warningsAt = async (untilMs: number) =>
    (await other.restore({ topic: 't', as: 'u', untilMs, isDryRun: true })).plan.warnings.join();
  expect(await warningsAt(early)).toMatch('t comes from an earlier restore');
  expect(await warningsAt(await moment(other))).not.toMatch('earlier restore');
});

test('a second restore keeps the jobs that waited for an earlier one of their key', async () => {
  const world = await backupWorld();
  const { run, admin } = world;
  await run(admin.createTopic({ name: 't', partitionCount: 1 }));
  await run(admin.createQueue('q', { topics: ['t'], order: 'key', backoff: { firstMs: 20_000 } }));
  await world.send('t', ['k=a']);
  const untilMs = await moment(world);
  await world.send('t', ['k=b', 'other=c']);
  await drain(world, 'q', (value) => value === 'a');
  await world.backUp();
  await run(admin.deleteTopic('t', { purge: true }));
  await world.restore({ topic: 't', untilMs });
  await world.pass(60_000);
  await drain(world, 'q');
  await run(admin.deleteTopic('t'));
  const { plan } = await world.restore({ topic: 't', keepsProgress: true });
  expect(await drain(world, 'q')).toEqual(['b#1', 'c#1']);
  expect(plan.warnings.join()).toMatch('queue q gets up to 2 jobs');
});
