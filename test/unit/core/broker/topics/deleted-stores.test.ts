import { describe, expect, test } from 'vitest';
import { outcomesOf } from '../../../../../src/client/admin/failed-items.ts';
import { warningLogger } from '../../../../../src/client/warnings.ts';
import { Archive } from '../../../../../src/features/backup/archive.ts';
import { Cluster } from '../../../../../src/features/backup/cluster.ts';
import { createBackup } from '../../../../../src/features/backup/create.ts';
import { restoreBackup } from '../../../../../src/features/backup/restore.ts';
import { Transfer } from '../../../../../src/features/backup/transfer.ts';
import {
  anotherClient,
  type ClusterOptions,
  clientWorld,
} from '../../../../support/client-world.ts';
import { securedWorld } from '../../../../support/secured-world.ts';
import { MemoryStore } from '../../../features/backup/backup-world.ts';

const BOTH = ['s', 's.snapshots'];
const PROTECTED = { 'deletion.protection': true };
const namesOf = (topics: readonly { name: string }[]) => topics.map(({ name }) => name).sort();

/** Brokers with the event store `s`, which has a snapshot. */
async function storeWorld(options: ClusterOptions = {}, configs = {}) {
  const world = await clientWorld(options);
  const { run } = world;
  const warnings: string[] = [];
  const client = await anotherClient(world, {
    logger: warningLogger((line) => warnings.push(line)),
  });
  const admin = client.admin();
  const create = () => run(admin.createEventStore('s', { snapshots: true, configs, force: true }));
  const { topicId } = await create();
  await run(client.table('s.snapshots').put('k', 'address'));
  return {
    ...world,
    admin,
    warnings,
    create,
    topicId,
    live: async () => namesOf(await run(admin.listTopics())),
    deleted: async () => namesOf(await run(admin.listDeletedTopics())),
    async snapshotIn(table: string) {
      const reader = await anotherClient(world);
      return (await run(reader.table(table, { value: 'string' }).get('k'))).value;
    },
  };
}

describe('the snapshots of a store', () => {
  test('are deleted, undeleted and purged with it, and not with a later store of its name', async () => {
    const { run, admin, topicId, ...w } = await storeWorld({ nodes: 3 });
    expect(await run(admin.deleteTopics(['s']))).toMatchObject([{ snapshots: 's.snapshots' }]);
    await w.pass(10);
    const later = await w.create();
    await run(admin.deleteTopic('s'));
    await run(admin.purgeTopic('s', { topicId: later.topicId }));
    expect([await w.live(), await w.deleted()]).toEqual([[], BOTH]);
    await run(admin.undeleteTopic('s', { topicId, newName: 'old' }));
    expect(await w.snapshotIn('old.snapshots')).toBe('address');
    await run(admin.deleteTopic('old', { purge: true }));
    expect([await w.live(), await w.deleted()]).toEqual([[], []]);
  });

  test.each([[BOTH], [BOTH.toReversed()]])(
    'can be handled by a program itself, in the order %j',
    async (names) => {
      const { run, admin, ...w } = await storeWorld();
      const each = async (call: (name: string) => Promise<unknown>) => {
        for (const name of names) {
          await run(call(name));
          await w.pass(10);
        }
        return [await w.live(), await w.deleted()];
      };
      expect(await each((name) => admin.deleteTopic(name))).toEqual([[], BOTH]);
      expect(await each((name) => admin.undeleteTopic(name))).toEqual([BOTH, []]);
      expect((await run(outcomesOf(admin.deleteTopics(names)))).map(({ error }) => error)).toEqual([
        undefined,
        undefined,
      ]);
      const old = [['s-old', 's.snapshots-old'], []];
      expect(await each((name) => admin.undeleteTopic(name, { newName: `${name}-old` }))).toEqual(
        old,
      );
      expect(await w.snapshotIn('s.snapshots-old')).toBe('address');
      await w.create();
      await each((name) => admin.deleteTopic(name));
      expect(await each((name) => admin.purgeTopic(name))).toEqual(old);
      await w.create();
      expect(await each((name) => admin.deleteTopic(name, { purge: true }))).toEqual(old);
      await expect(run(admin.deleteTopic('typo.snapshots'))).rejects.toThrow('there is no topic');
    },
  );

  test('are not any topic of such a name', async () => {
    const { run, admin, ...w } = await storeWorld();
    await run(admin.createEventStore('a'));
    await run(admin.createTopics([{ name: 'a.snapshots' }, { name: 'b' }]));
    await run(admin.createTable('b.snapshots'));
    await run(admin.deleteTopics(['a', 'b', 's'], { purge: true }));
    expect([await w.live(), w.warnings]).toEqual([['a.snapshots', 'b.snapshots'], []]);
  });

  test('do not keep it from coming back if their name is taken', async () => {
    const { run, admin, ...w } = await storeWorld();
    await run(admin.deleteTopic('s'));
    await run(admin.createTopic({ name: 's.snapshots' }));
    await run(admin.undeleteTopic('s'));
    expect(await w.deleted()).toEqual(['s.snapshots']);
    expect(w.warnings).toEqual([expect.stringContaining('the snapshots of s are still deleted')]);
  });

  test('stay as they are for a user without the right to them', async () => {
    const { run, admin, user } = await securedWorld({ nodes: 3 });
    const ann = (await user('ann', { operation: 'All', topic: 's' })).admin();
    const deleted = async () => namesOf(await run(admin.listDeletedTopics()));
    await run(admin.createEventStore('s', { snapshots: true }));
    expect((await run(ann.deleteTopics(['s'])))[0]!.warning).toContain('are not deleted');
    expect(await deleted()).toEqual(['s']);
    await run(ann.undeleteTopic('s'));
    await run(admin.deleteTopic('s'));
    await run(ann.undeleteTopic('s'));
    expect(await deleted()).toEqual(['s.snapshots']);
    await run(ann.deleteTopic('s'));
    expect((await run(ann.listDeletedTopics()))[0]!.purgeWarning).toBe(
      'copies of records of s may remain in 1 topic that you may not describe',
    );
    await run(ann.purgeTopic('s'));
    expect(await deleted()).toEqual(['s.snapshots']);
  });

  test('cannot be taken from their new name by the rights on the old one', async () => {
    const { run, admin, user } = await securedWorld();
    const ann = (await user('ann', { operation: 'All', topic: 's.snapshots' })).admin();
    await run(admin.createEventStore('s', { snapshots: true }));
    await run(admin.deleteTopic('s'));
    await run(admin.undeleteTopic('s', { newName: 'other' }));
    await expect(run(ann.undeleteTopic('s.snapshots'))).rejects.toThrow('lacks the right');
    await expect(run(ann.deleteTopic('s.snapshots', { purge: true }))).rejects.toThrow('no topic');
  });
});

test.each([true, false])('a purge keeps and names dead letters (at once: %s)', async (purge) => {
  const { run, admin, ...w } = await storeWorld();
  await run(admin.createQueue('q', { topics: ['s'], deadLetters: 'dead' }));
  await run(admin.deleteTopic('s', { purge }));
  if (!purge) await run(admin.purgeTopic('s'));
  expect(await w.live()).toEqual(expect.arrayContaining(['__redrive.q', 'dead']));
  expect(w.warnings).toEqual([
    'copies of records of s may remain in dead (dead letters), __redrive.q (redriven jobs)',
  ]);
});

test('each start of a service warns while a history waits to be undeleted', async () => {
  const { run, admin, topicId, ...w } = await storeWorld();
  await run(admin.deleteTopic('s'));
  await w.create();
  await w.create();
  await run(admin.purgeTopic('s', { topicId }));
  await w.create();
  const advice = expect.stringContaining(`"varve topic undelete s --id ${topicId}"`);
  expect(w.warnings).toEqual([advice, advice]);
});

test('nobody is told to delete a store that was restored from the deleted one', async () => {
  const { run, admin, client, env, ...w } = await storeWorld();
  const warn = () => {};
  const deps = {
    warn,
    archive: new Archive(new MemoryStore()),
    transfer: new Transfer(env),
    cluster: new Cluster(client, env, undefined, warn),
  };
  await run(createBackup(deps));
  await run(admin.deleteTopic('s'));
  await run(restoreBackup(deps, { topic: 's' }));
  await w.create();
  expect(w.warnings).toEqual([expect.stringContaining('the s in use was restored from a backup')]);
  expect(w.warnings[0]).not.toContain('topic delete');
});

describe('deletion.protection', () => {
  test('holds for a store and its snapshots until it is switched off', async () => {
    const { run, admin, ...w } = await storeWorld({}, PROTECTED);
    for (const purge of [false, true])
      for (const name of BOTH)
        await expect(run(admin.deleteTopic(name, { purge }))).rejects.toThrow(
          'topic alter s --config',
        );
    await run(admin.alterConfigs([{ name: 's', unset: ['deletion.protection'] }]));
    await w.create();
    await expect(run(admin.deleteTopic('s'))).rejects.toThrow('deletion.protection');
    await run(admin.alterConfigs([{ name: 's', unset: ['deletion.protection'] }]));
    await run(admin.deleteTopic('s'));
    expect(await w.live()).toEqual([]);
  });

  test('holds for a topic that would go with another, and for records except dead letters', async () => {
    const { run, admin, ...w } = await storeWorld();
    await run(admin.createTopic({ name: 't' }));
    await run(admin.createQueue('q', { topics: ['t'], deadLetters: 'dead' }));
    const names = ['t', 'dead', '__redrive.q', 's.snapshots'];
    await run(admin.alterConfigs(names.map((name) => ({ name, set: PROTECTED }))));
    await run(admin.deleteTopic('s'));
    await expect(run(admin.deleteQueue('q', { force: true }))).rejects.toThrow(
      'deletion.protection',
    );
    expect(await w.live()).toEqual(expect.arrayContaining(names));
    const all = ['t', 'dead'].map((topic) => ({ topic, partition: 0, beforeOffset: -1 }));
    const codes = (await run(outcomesOf(admin.deleteRecords(all)))).map(({ error }) => error?.code);
    expect(codes).toEqual(['POLICY_VIOLATION', undefined]);
  });
});

describe('a limit on deleted topics', () => {
  async function teams(settings: Record<string, string>) {
    const world = await securedWorld({ settings });
    const { run } = world;
    const users = {
      ann: await world.user('ann', { admin: true }),
      bob: await world.user('bob', { admin: true }),
    };
    const kept = async () => {
      await world.pass(2_000);
      return namesOf(await run(world.admin.listDeletedTopics()));
    };
    const remove = async (user: 'ann' | 'bob', name: string, bytes: number, partitionCount = 1) => {
      await run(users[user].admin().createTopic({ name, partitionCount }));
      if (bytes > 0)
        await run(users[user].producer().send({ topic: name, value: 'x'.repeat(bytes) }));
      await run(users[user].admin().deleteTopic(name));
      return await kept();
    };
    return { ...world, kept, remove };
  }

  test('falls on the user with the most partitions', async () => {
    const { remove } = await teams({ 'delete.topic.partitions.max': '3' });
    await remove('ann', 'a', 1);
    await remove('bob', 'b1', 1);
    await remove('bob', 'b2', 1);
    expect(await remove('bob', 'b3', 1)).toEqual(['a', 'b2', 'b3']);
    expect(await remove('bob', 'large', 1, 5)).toEqual(['a', 'large']);
  });

  test('falls on empty topics first', async () => {
    const { remove } = await teams({ 'delete.topic.partitions.max': '2' });
    await remove('ann', 'a', 1);
    await remove('ann', 'e1', 0);
    expect(await remove('ann', 'e2', 0, 5)).toEqual(['a', 'e2']);
  });

  test('falls on the user with the most bytes', async () => {
    const { remove, kept, cluster } = await teams({ 'log.disk.free.min.bytes': '1000000' });
    await remove('ann', 'a', 1);
    await remove('bob', 'b', 500_000);
    cluster.servers.node(1).machine.disk.faults.spaceLeft = 1_900_000;
    expect(await kept()).toEqual(['a']);
  });
});

test('an undelete cannot take the table away from a protected store', async () => {
  const { run, admin } = await storeWorld();
  await run(admin.deleteTopic('s'));
  await run(admin.undeleteTopic('s', { newName: 'other', configs: PROTECTED }));
  await expect(run(admin.undeleteTopic('s.snapshots'))).rejects.toThrow('deletion.protection');
});

test('a service that names deletion.protection starts only if its store has it', async () => {
  const { run, failure, admin, user, pass } = await securedWorld();
  await run(admin.createEventStore('s'));
  const service = (await user('app', { producer: 's' })).admin();
  const start = () => service.createEventStore('s', { configs: PROTECTED });
  expect(await failure(start())).toMatchObject({
    code: 'TOPIC_AUTHORIZATION_FAILED',
    message: expect.stringContaining('varve topic alter s --config deletion.protection=true'),
  });
  await run(admin.createEventStore('s', { configs: PROTECTED }));
  await pass(100);
  await run(start());
});
