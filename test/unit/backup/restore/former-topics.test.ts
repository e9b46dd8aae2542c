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
