import { expect, test } from 'vitest';
import { backupWorld } from '../backup-world.ts';
import { drain, offsetsOf } from './readers.ts';

const SKIPS =
  'queue q skips the 2 jobs of t that an earlier queue of that name had finished; "varve queue reset" hands them out';

/** A topic and its queue are deleted, and a deployment creates both again, empty. */
async function deployedAgain(isQueueInBackup: boolean) {
  const world = await backupWorld();
  const { run, admin } = world;
  await run(admin.createTopic({ name: 't', partitionCount: 1 }));
  await world.send('t', ['k=a', 'k=b']);
  await world.backUp();
  await run(admin.createQueue('q', { topics: ['t'] }));
  await drain(world, 'q');
  await world.send('t', ['k=c']);
  if (isQueueInBackup) await world.backUp();
  await run(admin.deleteQueue('q', { force: true }));
  await run(admin.deleteTopic('t'));
  await run(admin.createTopic({ name: 't', partitionCount: 1 }));
  await run(admin.createQueue('q', { topics: ['t'] }));
  await run(admin.deleteTopic('t'));
  return world;
}

test.for([{ keepsProgress: true }, { recordsOnly: true }, {}])(
  'a queue that was created again gets the progress of the backup: %o',
  async (options) => {
    const world = await deployedAgain(true);
    const { plan } = await world.restore({ topic: 't', ...options });
    expect(await drain(world, 'q')).toEqual(['c#1']);
    expect(plan.warnings.filter((text) => text.includes('queue q'))).toEqual([
      SKIPS,
      'queue q gets up to 1 job of t that it may have finished after the backup',
    ]);
  },
);

test('the plan warns of a queue that was created again and is in no backup', async () => {
  const world = await deployedAgain(false);
  const { plan } = await world.restore({ topic: 't', keepsProgress: true });
  expect(await drain(world, 'q')).toEqual(['a#1', 'b#1']);
  expect(plan.warnings).toContain(
    'queue q gets up to 2 jobs of t that it may have finished after the backup',
  );
});

test.for([false, true])('--as takes a name that was in use, purge %s', async (purge) => {
  const world = await backupWorld();
  const { run, admin } = world;
  const restore = async () => (await world.restore({ topic: 't', as: 'u' })).plan.warnings.join();
  await run(admin.createTopic({ name: 't', partitionCount: 1 }));
  await world.send('t', ['k=a']);
  await world.backUp();
  expect(await restore()).toBe('');
  await run(admin.resetGroupOffsets('g', [{ topic: 'u', to: 'latest' }]));
  if (purge) await world.backUp();
  await run(admin.deleteTopic('u', { purge }));
  const warnings = await restore();
  expect(warnings).toMatch('an earlier topic had the name u');
  expect(warnings.includes('group g gets no offsets')).toBe(!purge);
});

test('the plan warns of a queue that reads both the original and the copy', async () => {
  const world = await backupWorld();
  const { run, admin } = world;
  for (const name of ['t', 'u']) await run(admin.createTopic({ name, partitionCount: 1 }));
  await run(admin.createQueue('q', { topics: ['t', 'u'] }));
  await world.send('t', ['k=a']);
  await world.backUp();
  await run(admin.deleteTopic('u'));
  const { plan } = await world.restore({ topic: 't', as: 'u' });
  expect(await drain(world, 'q')).toEqual(['a#1', 'a#1']);
  expect(plan.warnings).toContain('queue q also reads t, so it gets up to 1 job of u twice');
});

test.for([
  { purge: true, jobs: [], warning: SKIPS },
  {
    purge: false,
    jobs: ['a#1', 'b#1'],
    warning: 'queue q repeats about 2 jobs of t that an earlier queue of that name had finished',
  },
])('a queue began anew after the backup, purge $purge', async ({ purge, jobs, warning }) => {
  const world = await backupWorld();
  const { run, admin } = world;
  await run(admin.createTopic({ name: 't', partitionCount: 1 }));
  await run(admin.createQueue('q', { topics: ['t'] }));
  await world.send('t', ['k=a', 'k=b']);
  await drain(world, 'q');
  await world.backUp();
  await run(admin.deleteQueue('q', { force: true }));
  await run(admin.createQueue('q', { topics: ['t'] }));
  await world.pass(3_000);
  await run(admin.deleteTopic('t', { purge }));
  const { plan } = await world.restore({ topic: 't', keepsProgress: true });
  expect(await drain(world, 'q')).toEqual(jobs);
  expect(plan.warnings).toContain(warning);
});

test.for([false, true])('a group was deleted after the backup, back %s', async (isBack) => {
  const world = await backupWorld();
  const { run, admin } = world;
  await run(admin.createTopic({ name: 't', partitionCount: 2 }));
  for (const partition of [0, 1]) await world.send('t', ['k=a', 'k=b'], { partition });
  await run(admin.resetGroupOffsets('g', [{ topic: 't', to: 'latest' }]));
  await world.backUp();
  await run(admin.deleteGroup('g'));
  if (isBack) await run(admin.resetGroupOffsets('g', [{ topic: 't', partition: 0, to: 'latest' }]));
  await run(admin.deleteTopic('t'));
  const { plan } = await world.restore({ topic: 't', keepsProgress: !isBack });
  expect(await offsetsOf(world, 'g')).toEqual([2, 2]);
  expect(plan.warnings.join()).toMatch(
    `group g gets back offsets that the cluster no longer has, and skips the ${isBack ? 2 : 4} records`,
  );
});
