import { expect, test } from 'vitest';
import { backupMethods } from '../../../../../src/base/rpc/api/services.ts';
import { restoreBackup } from '../../../../../src/features/backup/restore.ts';
import { anotherClient } from '../../../../support/client-world.ts';
import { type BackupWorld, backupWorld } from '../backup-world.ts';
import { beforeCalls, imageOf, topicsOf, twoSites } from './two-sites.ts';

async function emptyTarget(): Promise<BackupWorld> {
  const original = await backupWorld();
  await original.cluster.addTopic('t');
  await original.run(original.admin.createUser('ann', 'a long password'));
  await original.backUp();
  return await original.another({ seed: 2 });
}

/** Completes a restore, and removes every trace of its user and topic. */
async function restoreAndPurge(target: BackupWorld): Promise<void> {
  await target.restore();
  await target.run(target.admin.deleteUser('ann'));
  await target.run(target.admin.deleteTopic('t', { purge: true }));
}

function pause() {
  const [reached, held] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const wait = () => {
    reached.resolve();
    return held.promise;
  };
  return { wait, reached: reached.promise, resume: held.resolve };
}

test.for([false, true])(
  'a whole restore that hung after its plan stops though its topic is purged (begun again: %s)',
  async (isBegunAgain) => {
    const target = await emptyTarget();
    const { wait, reached, resume } = pause();
    const hung = restoreBackup(target.depsOf(await anotherClient(target)), {}, wait);
    await target.run(reached);
    await restoreAndPurge(target);
    if (isBegunAgain) {
      const deps = target.depsOf(target.client);
      beforeCalls(deps.cluster, ({ path }) => {
        if (path.endsWith('FinishRestore')) throw new Error('killed');
      });
      await expect(target.run(restoreBackup(deps, { topic: 't' }))).rejects.toThrow('killed');
    }
    resume();
    const outcome = await target.run(hung.catch(({ message }) => message));
    expect([...imageOf(target).access.users.keys()]).toEqual([]);
    expect(outcome).toMatch('another run has completed');
  },
);

test.for(['restoreMetadata', 'beginRestore'])(
  'the controller refuses a %s that hung on its way from the broker',
  async (method) => {
    const target = await emptyTarget();
    const { controller } = target.cluster.servers.node(1).server!.broker.services;
    const { wait, reached, resume } = pause();
    const forward = controller[method].bind(controller);
    controller[method] = async (...all) => {
      controller[method] = forward;
      await wait();
      return await forward(...all);
    };
    const hung = restoreBackup(target.depsOf(await anotherClient(target)), {}).catch(() => {});
    await target.run(reached);
    await restoreAndPurge(target);
    resume();
    await target.run(hung);
    await target.pass(100);
    expect([...imageOf(target).access.users.keys()]).toEqual([]);
    expect(topicsOf(target).map(({ name }) => name)).toEqual([]);
  },
);

test('a promotion can drop a setting of the follower that a new topic refuses', async () => {
  const { original, standby, follow } = await twoSites();
  await original.backUp();
  await follow({ configs: { 'retension.ms': '-1' } });
  await original.cluster.addTopic('t');
  await original.send('t', ['k=1']);
  await original.backUp();
  await expect(standby.restore()).rejects.toThrow('retension.ms');
  await standby.restore({ configs: { 'retension.ms': '' } });
  expect(await standby.read('t')).toEqual(['0:k=1']);
});

test('a restore of one topic that hung does not recreate it while it awaits an undelete', async () => {
  const target = await emptyTarget();
  const { wait, reached, resume } = pause();
  const hung = restoreBackup(target.depsOf(await anotherClient(target)), { topic: 't' }, wait);
  await target.run(reached);
  await target.restore({ topic: 't' });
  await target.send('t', ['k=1']);
  await target.run(target.admin.deleteTopic('t'));
  resume();
  await expect(target.run(hung)).rejects.toThrow('another run has completed');
  await target.run(target.admin.undeleteTopic('t'));
  expect(await target.read('t')).toEqual(['0:k=1']);
});

test('no other restore takes over the topics of an interrupted promotion', async () => {
  const { original, standby, sync, kill } = await twoSites();
  await original.cluster.addTopic('t');
  await original.send('t', ['k=1']);
  await sync();
  await kill(Number.POSITIVE_INFINITY);
  const { cluster } = standby.depsOf(standby.client);
  const topicIds = topicsOf(standby).map(({ topicId }) => topicId);
  await expect(standby.restore({ topic: 't' })).rejects.toThrow('--promote');
  await expect(
    standby.run(cluster.callAny(backupMethods.finishRestore, { topicIds })),
  ).rejects.toThrow('only its promotion');
  await standby.restore();
  expect(await standby.read('t')).toEqual(['0:k=1']);
});
