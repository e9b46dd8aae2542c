import { expect, test } from 'vitest';
import { restoreBackup } from '../../../../../src/features/backup/restore.ts';
import { anotherClient } from '../../../../support/client-world.ts';
import { type BackupWorld, backupWorld } from '../backup-world.ts';
import { drain, offsetsOf } from '../restore/readers.ts';
import { imageOf, startFollower, topicsOf } from './two-sites.ts';

const WRITES = ['AlterBrokerConfigs', 'NoteBackup', 'ResetOffsets', 'RestoreJobs', 'Schedule'];
const RIGHT = { user: 'ann', producer: 't' };
const SCHEDULED = { topic: 't', id: 'a', key: 'k', value: 'a', delayMs: 3_600_000 };

async function backedUp(): Promise<BackupWorld> {
  const original = await backupWorld();
  const { run, admin, producer } = original;
  await original.cluster.addTopic('t');
  await run(admin.createQueue('q', { topics: ['t'] }));
  await original.send('t', ['k=1']);
  await drain(original, 'q');
  await run(admin.resetGroupOffsets('g', [{ topic: 't', to: 'latest' }]));
  await run(producer.schedule(SCHEDULED));
  await run(admin.createUser('ann', 'a long password'));
  await run(admin.alterBrokerConfigs({ set: { 'access.mode': 'audit' } }));
  await run(admin.grant(RIGHT));
  await run(admin.alterBrokerConfigs({ set: { 'access.mode': 'off' } }));
  await run(admin.setQuota({ user: 'ann' }, { producerByteRate: 1e6 }));
  await run(admin.alterBrokerConfigs({ set: { 'log.retention.ms': 86_400_000 } }, { force: true }));
  await original.backUp();
  // The promotion has this record to copy.
  await original.send('t', ['k=2']);
  await original.backUp();
  return original;
}

/** A standby that lacks the newest backup. */
async function standbyOf(original: BackupWorld): Promise<BackupWorld> {
  const standby = await original.another({ seed: 2 });
  const { objects } = original.store;
  const newest = (await original.archive.ids()).at(-1)!;
  const hidden = [...objects].filter(([name]) => name.includes(newest));
  for (const [name] of hidden) objects.delete(name);
  const follower = startFollower(standby, standby.client);
  await follower.next();
  follower.abort();
  await standby.run(follower.ended);
  for (const [name, bytes] of hidden) objects.set(name, bytes);
  return standby;
}

/** Holds all requests after the first `count`. Returns undefined if the run needs no more. */
async function pauseRestore(standby: BackupWorld, count: number, options = {}) {
  const deps = standby.depsOf(await anotherClient(standby));
  const [reached, held] = [Promise.withResolvers<string>(), Promise.withResolvers<void>()];
  // The requests of the admin client pass here too.
  const { channels } = deps.cluster;
  for (const [at, name] of ['callAny', 'callNode'].entries()) {
    const call = channels[name].bind(channels);
    channels[name] = async (...all) => {
      if (count-- <= 0) {
        reached.resolve(all[at].path.split('/').at(-1));
        await held.promise;
      }
      return await call(...all);
    };
  }
  const ended = restoreBackup(deps, options).then(() => undefined);
  const method = await standby.run(Promise.race([reached.promise, ended]));
  // Lets the requests that were not held arrive.
  await standby.pass(100);
  const wake = () => {
    held.resolve();
    return standby.run(ended.catch(({ message }) => message));
  };
  return method === undefined ? undefined : { method, wake };
}

function metadataOf(world: BackupWorld) {
  const { access, brokerConfigs, queues, standby } = imageOf(world);
  const topics = topicsOf(world).map(({ name, configs, restore }) => ({ name, configs, restore }));
  return { access, brokerConfigs, queues, standby, topics };
}

const FATES = ['used', 'deleted', 'recreated'];

test.for(['promotion', 'restore'].flatMap((kind) => FATES.map((fate) => [kind, fate])))(
  'a %s that wakes at any request undoes nothing after its topic was %s',
  { timeout: 300_000 },
  async ([kind, fate]) => {
    const original = await backedUp();
    const methods: string[] = [];
    const isPromotion = kind === 'promotion';
    // Until its plan has read the cluster, a restore is like one that starts later.
    const first = isPromotion ? 0 : 2;
    for (;;) {
      const standby = await (isPromotion ? standbyOf(original) : original.another({ seed: 2 }));
      const { run, admin, producer } = standby;
      const paused = await pauseRestore(standby, first + methods.length, { promotes: isPromotion });
      if (paused === undefined) break;
      const where = `request ${methods.push(paused.method)}, ${paused.method}`;
      await standby.restore();

      await run(admin.alterBrokerConfigs({ set: { 'log.retention.ms': -1 } }));
      await run(admin.setQuota({ user: 'ann' }, { producerByteRate: 2e6 }));
      await run(admin.revoke(RIGHT));
      await run(admin.deleteUser('ann'));
      if (fate !== 'used') {
        await run(admin.deleteQueue('q', { force: true }));
        await run(admin.deleteTopic('t', { purge: true }));
      }
      if (fate === 'recreated') {
        await standby.cluster.addTopic('t');
        await run(admin.createQueue('q', { topics: ['t'] }));
        await standby.send('t', ['k=1', 'k=2']);
      }
      if (fate !== 'deleted') {
        await standby.send('t', ['k=3']);
        await run(admin.resetGroupOffsets('g', [{ topic: 't', to: 'latest' }]));
        await run(producer.cancel({ topic: 't', id: 'a' }));
        await drain(standby, 'q');
      }
      const before = metadataOf(standby);

      const message = await paused.wake();
      if (isPromotion) expect.soft(message, where).toMatch(/was promoted with backup \S+ already/);
      else if (WRITES.includes(paused.method))
        expect.soft(message, where).toMatch(/another run has completed/);
      expect.soft(metadataOf(standby), where).toEqual(before);
      if (fate === 'deleted') continue;
      standby.cluster.servers.scheduler.skippedMs += 2 * SCHEDULED.delayMs;
      expect.soft(await offsetsOf(standby, 'g'), where).toEqual([3]);
      expect.soft(await drain(standby, 'q'), where).toEqual([]);
      expect.soft(await standby.read('t'), where).toEqual(['0:k=1', '1:k=2', '2:k=3']);
    }
    expect(methods).toEqual(expect.arrayContaining(WRITES));
  },
);

test.for([{}, { topic: 't' }])(
  'a restore with %j goes on when that of another topic completes meanwhile',
  { timeout: 300_000 },
  async (options) => {
    const original = await backedUp();
    const methods: string[] = [];
    for (let count = 0; ; count++) {
      const target = await original.another({ seed: 2 });
      const paused = await pauseRestore(target, count, options);
      if (paused === undefined) break;
      // A whole restore begins only in an empty cluster.
      if (!('topic' in options) && topicsOf(target).length === 0) continue;
      methods.push(paused.method);
      await target.restore({ topic: 't', as: 'other' });
      expect(await paused.wake(), paused.method).toBeUndefined();
      expect(await target.read('t')).toEqual(['0:k=1', '1:k=2']);
      expect(await offsetsOf(target, 'g')).toEqual([1]);
    }
    expect(methods).toContain('ResetOffsets');
  },
);
