import { expect, test } from 'vitest';
import { Archive } from '../../../../src/features/backup/archive.ts';
import { Cluster } from '../../../../src/features/backup/cluster.ts';
import { createBackup } from '../../../../src/features/backup/create.ts';
import { Transfer } from '../../../../src/features/backup/transfer.ts';
import { tierWorld } from '../../../support/tier-world.ts';
import { backupWorld, MemoryStore } from './backup-world.ts';

test('the error for an unreadable object names the flag that gets past it', async () => {
  const { client, admin, servers, bucket, fill, run } = await tierWorld();
  await run(admin.createTopic({ name: 'other', partitionCount: 1 }));
  await fill(50);
  bucket.objects.delete(bucket.objects.keys().find((name) => name.endsWith('.chunk'))!);
  const { env } = servers.clients;
  const warn = () => {};
  const cluster = new Cluster(client, env, undefined, warn);
  const deps = {
    archive: new Archive(new MemoryStore()),
    warn,
    transfer: new Transfer(env),
    cluster,
  };
  await expect(run(createBackup(deps))).rejects.toThrow(
    /^t-0 cannot be read: .*; --exclude t backs up the other topics$/,
  );
  expect(await run(createBackup({ ...deps, excluded: ['t'] }))).toMatchObject({
    topics: [{ name: 'other' }],
    excluded: [{ name: 't' }],
  });
});

test('a restore warns of an excluded topic, which an older backup can add', async () => {
  const { cluster, send, backUp, run, depsOf, client, admin, warnings, another } =
    await backupWorld();
  for (const name of ['a', 'b']) {
    await cluster.addTopic(name);
    await send(name, ['k=v']);
  }
  await run(admin.createQueue('q', { topics: ['a', 'b'] }));
  await backUp();
  await run(createBackup({ ...depsOf(client), excluded: ['b', 'typo'] }));
  expect(warnings).toEqual([expect.stringContaining('--exclude typo has no effect')]);
  const fresh = await another();
  const { plan, topics } = await fresh.restore();
  expect(topics.filter((name) => name.length === 1)).toEqual(['a']);
  expect(plan.warnings).toContainEqual(expect.stringContaining('was made with --exclude b'));
  await fresh.restore({ topic: 'b' });
  expect(await fresh.read('b')).toEqual(['0:k=v']);
});
