import { expect, test } from 'vitest';
import { backupWorld } from '../backup-world.ts';
import { drain } from './readers.ts';

test.for(['a cluster', 'a topic', 'a purged topic'])(
  'after the restore of %s, a queue that gets a removed topic back goes on where it was',
  async (what) => {
    const original = await backupWorld();
    const { run, admin, cluster } = original;
    for (const name of ['old', 'new']) await cluster.addTopic(name);
    await run(admin.createQueue('q', { topics: ['old', 'new'] }));
    await original.send('old', ['k=finished']);
    await drain(original, 'q');
    await run(admin.alterQueue('q', { removeTopics: ['old'] }));
    await original.send('old', ['k=waiting']);
    await original.backUp();
    await run(admin.deleteTopic('old', { purge: what === 'a purged topic' }));
    const world = what === 'a cluster' ? await original.another() : original;
    const { plan } = await world.restore(what === 'a cluster' ? {} : { topic: 'old' });
    expect(plan.queues.map(({ topic }) => topic)).not.toContain('old');
    await world.pass(120_000);
    await world.run(world.admin.alterQueue('q', { addTopics: ['old'] }));
    expect(await drain(world, 'q')).toEqual(['waiting#1']);
  },
);

/** Restores a topic from a backup with a job that the queue finished before it left the topic. */
async function restoreOlder(purge: boolean) {
  const world = await backupWorld();
  const { run, admin, cluster } = world;
  for (const name of ['old', 'new']) await cluster.addTopic(name);
  await run(admin.createQueue('q', { topics: ['old', 'new'] }));
  await world.send('old', ['k=first']);
  await drain(world, 'q');
  await world.send('old', ['k=second']);
  await world.backUp();
  await drain(world, 'q');
  await run(admin.alterQueue('q', { removeTopics: ['old'] }));
  await run(admin.deleteTopic('old', { purge }));
  const { plan } = await world.restore({ topic: 'old' });
  await run(admin.alterQueue('q', { addTopics: ['old'] }));
  return { warnings: plan.warnings, jobs: await drain(world, 'q') };
}

test('a restore does not rewind a queue in a topic that it has left', async () => {
  expect((await restoreOlder(false)).jobs).toEqual([]);
});

test('the plan warns if only the backup has the progress in a removed topic', async () => {
  const { warnings, jobs } = await restoreOlder(true);
  expect(jobs).toEqual(['second#1']);
  expect(warnings).toContain(
    'only if you add old to queue q again: queue q gets up to 1 job of old that it may have finished after the backup',
  );
});
