import { describe, expect, test } from 'vitest';
import {
  anotherClient,
  type ClusterOptions,
  clientWorld,
} from '../../../../support/client-world.ts';
import { IDLE, queueWorld } from '../../../../support/queue-world.ts';
import { lostResponse, scheduleWorld } from '../../../../support/schedule-world.ts';
import { securedWorld } from '../../../../support/secured-world.ts';
import { DATA_DIR } from '../../../../support/server-cluster.ts';
import { makeBatch } from '../../log/log-world.ts';
import { item } from '../broker-world.ts';
import { TransactionWorld } from '../transactions/transaction-world.ts';

const HOUR = 3_600_000;
const ALL = { acks: 'all', timeoutMs: 1_000 } as const;

/** Brokers with the topic `t`, which has the records `a` and `b`. */
async function undoWorld(options: ClusterOptions = {}, configs = {}) {
  const settings = { 'offsets.topic.num.partitions': '1', ...options.settings };
  const world = await clientWorld({ ...options, settings });
  const { run, cluster } = world;
  const admin = world.client.admin();
  const disk = (id = 1) => cluster.servers.node(id).machine;
  const send = async (topic: string, ...values: string[]): Promise<void> => {
    const producer = (await anotherClient(world)).producer({ value: 'string' });
    await run(producer.sendBatch(values.map((value) => ({ topic, value }))));
  };
  const create = async (name: string, ...values: string[]) => {
    const { topicId } = await run(admin.createTopic({ name, configs }));
    await send(name, ...values);
    return topicId;
  };
  return {
    ...world,
    admin,
    disk,
    send,
    create,
    topicId: await create('t', 'a', 'b'),
    async values(topic: string) {
      const reading = { topics: [topic], from: 'earliest', until: 'end', value: 'string' } as const;
      const consumer = (await anotherClient(world)).consumer(reading);
      return (await run(Array.fromAsync(consumer))).map(({ value }) => value);
    },
    deleted: async () => (await run(admin.listDeletedTopics())).map(({ name }) => name),
    /** The folders of partitions, with `ID` for each id. */
    folders: async (id = 1) =>
      (await run(disk(id).env.files.list(DATA_DIR)))
        .filter((name) => /^[a-z].*-\d+($|\.)/.test(name))
        .map((name) => name.replace(/~.{22}/, '~ID')),
    async commit(topic: string, offset: number) {
      const resets = [{ topic, partition: 0, to: { offset } }];
      const fresh = (await anotherClient(world)).admin();
      expect(await run(fresh.resetGroupOffsets('g', resets))).toMatchObject([{ error: undefined }]);
    },
    offsets: async () =>
      (await run(admin.describeGroup('g'))).partitions.map((p) => `${p.topic}@${p.offset}`),
  };
}

describe('a deleted topic', () => {
  test('is hidden from clients, also under the name of its folders, and comes back whole', async () => {
    const w = await undoWorld({}, { 'max.message.bytes': 5000 });
    const { run, admin, topicId } = w;
    await run(admin.deleteTopic('t'));
    await w.pass(1_000);
    expect([await run(admin.listTopics()), await w.folders()]).toEqual([[], ['t~ID-0']]);
    const [listed] = await run(admin.listDeletedTopics());
    expect(listed).toMatchObject({ name: 't', topicId, partitionCount: 1 });
    expect(listed!.purgeAtMs - listed!.deletedAtMs).toBe(24 * HOUR);
    const { replicas } = w.cluster.servers.node(1).server!.broker!.services;
    const claim = { partition: 0, leaderEpoch: -1, topicId: Buffer.from(topicId, 'base64url') };
    expect([
      replicas.find({ ...claim, topic: `t~${topicId}` }),
      replicas.findById({ ...claim, topic: '' }),
    ]).toMatchObject([
      { refusal: { error: { name: 'UNKNOWN_TOPIC_OR_PARTITION' } } },
      { refusal: { error: { name: 'UNKNOWN_TOPIC_ID' } } },
    ]);

    expect(await run(admin.undeleteTopic('t'))).toEqual({ name: 't', topicId, partitionCount: 1 });
    await w.send('t', 'c');
    expect([await w.values('t'), await w.deleted(), await w.folders()]).toEqual([
      ['a', 'b', 'c'],
      [],
      ['t-0'],
    ]);
    expect((await run(admin.describeTopic('t'))).partitions[0]!.leaderEpoch).toBe(2);
    const [{ entries }] = await run(admin.describeConfigs(['t']));
    expect(entries).toContainEqual(
      expect.objectContaining({ name: 'max.message.bytes', value: '5000' }),
    );
  });

  test('leaves its name to a new topic, and each keeps its own records and offsets', async () => {
    const w = await undoWorld();
    const { run, admin } = w;
    await w.commit('t', 2);
    await run(admin.deleteTopic('t'));
    await w.create('t', 'new');
    expect(await w.offsets()).toEqual([]);
    await w.commit('t', 1);
    expect(await w.failure(admin.undeleteTopic('t'))).toMatchObject({
      code: 'TOPIC_ALREADY_EXISTS',
    });
    for (const newName of ['a b', '__consumer_offsets', '__scheduled'])
      expect((await w.failure(admin.undeleteTopic('t', { newName }))).message).toContain(newName);

    await run(admin.undeleteTopic('t', { newName: 'old' }));
    await w.cluster.killNode(1);
    await w.cluster.startNode(1);
    expect([await w.values('old'), await w.values('t')]).toEqual([['a', 'b'], ['new']]);
    expect(await w.offsets()).toEqual(['old@2', 't@1']);

    // An offset under an earlier name must not come back.
    await w.commit('old', 0);
    await run(admin.deleteTopics(['t', 'old']));
    await run(admin.undeleteTopic('old', { newName: 't' }));
    await run(admin.undeleteTopic('t', { newName: 'old' }));
    expect(await w.offsets()).toEqual(['old@1', 't@0']);
    await run(admin.deleteGroupOffsets('g', [{ topic: 't', partition: 0 }]));
    expect(await w.offsets()).toEqual(['old@1']);
  });

  test('takes no record under another name for a repeat, although a producer numbers by name', async () => {
    const w = await undoWorld({ nodes: 3 });
    const { run, admin, cluster } = w;
    const producer = w.client.producer({ value: 'string' });
    await run(producer.send({ topic: 't', value: 'as t' }));
    await run(admin.deleteTopic('t'));
    await run(admin.undeleteTopic('t', { newName: 'u' }));
    await run(admin.deleteTopic('u'));
    await run(admin.undeleteTopic('u'));
    await cluster.move('u', 0, 2, 3);
    // An attempt at a broker that does not lead yet would leave the outcome unknown.
    await w.pass(1_000);
    await run(producer.send({ topic: 'u', value: 'as u' }));
    expect(await w.values('u')).toEqual(['a', 'b', 'as t', 'as u']);
  });

  test('still recognises a repeat under the same name', async () => {
    const { world } = await TransactionWorld.open();
    const send = async (topic: string, baseSequence: number) => {
      await world.pass(200);
      const records = makeBatch({ producer: { id: 7, epoch: 0, baseSequence } });
      const sent = world.useCases.produce([item(topic, 0, records)], ALL);
      const [{ error, baseOffset }] = await world.run(sent);
      return error.code === 0 ? baseOffset : error.name;
    };
    const undo = async (name: string, newName: string) => {
      await world.run(world.useCases.deleteTopics([{ name }]));
      await world.run(world.useCases.undeleteTopic({ name, newName, topicId: '', configs: {} }));
    };
    await send('orders', 0);
    await undo('orders', 'orders');
    expect(await send('orders', 0)).toBe(0);
    await undo('orders', 'old');
    expect([await send('old', 0), await send('old', 1), await send('old', 1)]).toEqual([
      'OUT_OF_ORDER_SEQUENCE_NUMBER',
      1,
      1,
    ]);
  });

  test('gives its offsets its new name in the log, too, without a commit', async () => {
    const w = await undoWorld();
    await w.commit('t', 2);
    await w.run(w.admin.deleteTopic('t'));
    await w.run(w.admin.undeleteTopic('t', { newName: 'u' }));
    await w.pass(11 * 60_000);
    const { groups } = w.cluster.servers.node(1).server!.broker!.services;
    const { committed } = await w.run(groups.shardOf('g'));
    expect([[...committed.offsets.get('g')!.keys()], await w.offsets()]).toEqual([
      ['u-0'],
      ['u@2'],
    ]);
  });

  test('is chosen by its id among several of one name, or else the last', async () => {
    const w = await undoWorld();
    const { run, admin, topicId } = w;
    const ids = [];
    for (const value of ['second', 'third', 'live']) {
      await run(admin.deleteTopic('t'));
      ids.push(await w.create('t', value));
    }
    await run(admin.undeleteTopic('t', { newName: 'last' }));
    await run(admin.undeleteTopic('t', { newName: 'first', topicId }));
    expect([await w.values('last'), await w.values('first')]).toEqual([['third'], ['a', 'b']]);
    for (const id of [topicId, ids[2]!])
      expect((await w.failure(admin.purgeTopic('t', { topicId: id }))).message).toContain(
        'no deleted topic',
      );
    expect(await run(admin.purgeTopic('t'))).toEqual([ids[0]]);
    expect(await w.values('t')).toEqual(['live']);
  });

  test('loses nothing to retention, nor its offsets to their expiry', async () => {
    const settings = { 'offsets.retention.minutes': '10' };
    const w = await undoWorld({ settings }, { 'retention.ms': 600_000 });
    await w.commit('t', 1);
    await w.run(w.admin.deleteTopic('t'));
    await w.pass(HOUR / 2 + 60_000);
    await w.run(w.admin.undeleteTopic('t'));
    expect([await w.values('t'), await w.offsets()]).toEqual([['a', 'b'], ['t@1']]);
  });

  test('comes back on a broker that was down while two topics swapped their names', async () => {
    const w = await undoWorld({ nodes: 3 });
    const { run, admin, cluster } = w;
    await w.create('u', 'of u');
    await w.create('v', 'of v');
    for (const name of ['t', 'u', 'v']) await cluster.move(name, 0, 3);
    await cluster.killNode(3);
    await run(admin.deleteTopics(['t', 'u', 'v']));
    await run(admin.undeleteTopic('t', { newName: 'u' }));
    await run(admin.undeleteTopic('u', { newName: 't' }));
    await run(admin.purgeTopic('v'));
    await cluster.startNode(3);
    expect([await w.values('u'), await w.values('t')]).toEqual([['a', 'b'], ['of u']]);
    expect(await w.folders(3)).toEqual(['t-0', 'u-0']);
  });

  test('leaves a broker that is drained, and counts in no list of problems', async () => {
    const w = await undoWorld({ nodes: 3 });
    const { run, admin, cluster } = w;
    await w.create('u', 'of u');
    await cluster.move('u', 0, 3);
    await run(admin.deleteTopics(['t', 'u']));
    const moves = await run(admin.reassignPartitions({ drainedIds: [3] }));
    expect(moves.map(({ error }) => error)).toEqual([undefined, undefined]);
    await w.pass(5_000);
    expect(await w.folders(3)).toEqual([]);
    await cluster.killNode(3);
    await w.pass(3_000);
    await run(admin.unregisterBroker(3));
    for (const name of ['t', 'u']) await run(admin.undeleteTopic(name));
    expect([await w.values('t'), await w.values('u')]).toEqual([['a', 'b'], ['of u']]);
  });
});

describe('a deleted topic is purged', () => {
  test.each([
    ['on request', {}, { purge: true }],
    ['if the setting keeps none', { 'delete.topic.retention.ms': '0' }, { force: true }],
  ])('at once %s', async (_, settings, options) => {
    const w = await undoWorld({ settings });
    const [deleted] = await w.run(w.admin.deleteTopics(['t'], options));
    await w.pass(500);
    expect([deleted!.purgeAtMs, await w.deleted(), await w.folders()]).toEqual([undefined, [], []]);
    expect(await w.failure(w.admin.undeleteTopic('t'))).toMatchObject({
      code: 'UNKNOWN_TOPIC_OR_PARTITION',
    });
  });

  test('from every file, also from the journal of an idle broker', async () => {
    const w = await undoWorld();
    await w.send('t', 'personal data');
    const holders = async () => {
      const { files } = w.disk().env;
      const names = (await w.run(files.list(DATA_DIR))).filter((name) =>
        name.startsWith('commit-journal'),
      );
      const contents = await w.run(
        Promise.all(names.map((name) => files.readFile(`${DATA_DIR}/${name}`))),
      );
      return contents.filter((bytes) => Buffer.from(bytes).includes('personal data')).length;
    };
    await w.run(w.admin.deleteTopic('t'));
    await w.pass(1_000);
    expect(await holders()).toBe(1);
    await w.run(w.admin.purgeTopic('t'));
    await w.pass(1_000);
    expect([await holders(), await w.folders()]).toEqual([0, []]);
  });

  test('when its time has passed, also across a restart', async () => {
    const w = await undoWorld({ settings: { 'delete.topic.retention.ms': '60s' } });
    await w.run(w.admin.deleteTopic('t'));
    await w.cluster.killNode(1);
    await w.cluster.startNode(1);
    await w.pass(55_000);
    expect(await w.deleted()).toEqual(['t']);
    await w.pass(10_000);
    expect([await w.deleted(), await w.folders()]).toEqual([[], []]);
  });

  test('when too many partitions are kept, the oldest first and never the last', async () => {
    const w = await undoWorld({ settings: { 'delete.topic.partitions.max': '2' } });
    const remove = async (name: string, partitionCount: number) => {
      await w.run(w.admin.createTopic({ name, partitionCount }));
      await w.run(w.admin.deleteTopic(name));
      await w.pass(2_000);
      return await w.deleted();
    };
    await remove('a', 1);
    await remove('b', 1);
    expect([await remove('c', 1), await remove('large', 3)]).toEqual([['b', 'c'], ['large']]);
  });

  test('for the number of its partitions only after a later deletion', async () => {
    const w = await undoWorld({ settings: { 'delete.topic.partitions.max': '1' } });
    await w.run(w.admin.createTopics([{ name: 'u' }, { name: 'v' }]));
    await w.run(w.admin.deleteTopics(['t', 'u', 'v']));
    await w.pass(3_000);
    expect((await w.deleted()).sort()).toEqual(['t', 'u', 'v']);
  });

  test('on all brokers when one disk runs short, but only if that frees space there', async () => {
    const w = await undoWorld({ nodes: 3, settings: { 'log.disk.free.min.bytes': '1000000' } });
    await w.create('elsewhere', 'x');
    await w.cluster.move('elsewhere', 0, 1);
    await w.run(w.admin.deleteTopics(['elsewhere', 't']));
    await w.pass(3_000);
    expect((await w.deleted()).sort()).toEqual(['elsewhere', 't']);
    w.disk(3).disk.faults.spaceLeft = 1_500_000;
    await w.pass(3_000);
    expect([await w.deleted(), await w.folders(1), await w.folders(3)]).toEqual([
      ['elsewhere'],
      ['elsewhere~ID-0'],
      [],
    ]);
  });

  test('not by a broker that reaches no controller', async () => {
    const w = await undoWorld({ nodes: 3, settings: { 'log.disk.free.min.bytes': '1000000' } });
    await w.run(w.admin.deleteTopic('t'));
    await w.pass(1_000);
    await w.cluster.killNode(1);
    w.disk(3).disk.faults.spaceLeft = 1_500_000;
    await w.pass(60_000);
    expect(await w.folders(3)).toEqual(['t~ID-0']);
  });
});

test('settings that come with an undelete hold before retention goes on', async () => {
  const settings = { 'log.retention.check.interval.ms': '100' };
  const w = await undoWorld({ settings }, { 'retention.ms': 10_000 });
  const { run, admin } = w;
  await run(admin.deleteTopic('t'));
  await w.pass(20_000);
  expect(await run(admin.listDeletedTopics())).toMatchObject([{ retentionMs: 10_000 }]);
  const wrong = admin.undeleteTopic('t', { configs: { 'retention.ms': 'long' } });
  expect([(await w.failure(wrong)).code, await w.deleted()]).toEqual(['INVALID_CONFIG', ['t']]);
  await run(admin.undeleteTopic('t', { configs: { 'retention.ms': -1 } }));
  await w.pass(5_000);
  expect(await w.values('t')).toEqual(['a', 'b']);
});

test('an undelete of an unknown name is not repeated', async () => {
  const { admin, failure, env } = await undoWorld();
  const beganMs = env.clock.monotonicMs();
  expect((await failure(admin.undeleteTopic('typo'))).code).toBe('UNKNOWN_TOPIC_OR_PARTITION');
  expect(env.clock.monotonicMs() - beganMs).toBeLessThan(1_000);
});

test('who may delete a topic cannot read it by undeleting it under a name of their own', async () => {
  const { run, admin, user, grant, failure } = await securedWorld();
  await run(admin.createTopics([{ name: 'orders' }, { name: 'secret' }]));
  await run(admin.deleteTopics(['orders', 'secret']));
  const on = (topic: string, operation: string) => ({ operation, topic }) as never;
  const janitor = (await user('janitor', on('orders', 'Delete'), on('mine', 'All'))).admin();
  expect(await run(janitor.listDeletedTopics())).toMatchObject([{ name: 'orders' }]);
  const refusal = async (newName: string) =>
    (await failure(janitor.undeleteTopic('orders', { newName }))).message;
  expect(await refusal('orders')).toContain('lacks the right Create on topic "orders"');
  expect(await refusal('mine')).toContain('lacks the right Read on topic "orders"');
  const { topicId } = (await run(admin.listDeletedTopics())).find(({ name }) => name === 'secret')!;
  expect((await failure(janitor.undeleteTopic('mine', { topicId }))).message).toContain(
    'no deleted topic',
  );
  await grant('janitor', on('orders', 'Read'));
  await run(janitor.undeleteTopic('orders', { newName: 'mine' }));
  await grant('janitor', on('secret', 'Delete'));
  await grant('janitor', on('secret', 'Create'));
  const changing = janitor.undeleteTopic('secret', { configs: { 'retention.ms': 1 } });
  expect((await failure(changing)).message).toContain('lacks the right AlterConfigs');
});

test('who may create a topic cannot fill it by undeleting their own under its name', async () => {
  const { run, admin, user, grant, failure } = await securedWorld();
  await run(admin.createTopic({ name: 'mine' }));
  await run(admin.deleteTopic('mine'));
  const on = (topic: string, operation: string) => ({ operation, topic }) as never;
  const builder = (await user('builder', on('mine', 'All'), on('orders', 'Create'))).admin();
  const undelete = () => builder.undeleteTopic('mine', { newName: 'orders' });
  expect((await failure(undelete())).message).toContain('lacks the right Write on topic "orders"');
  await grant('builder', on('orders', 'Write'));
  await run(undelete());
});

test('the hidden name of a deleted topic is listed only to those who may describe it or the cluster', async () => {
  const { run, admin, user } = await securedWorld();
  await run(admin.createTopics([{ name: 'live' }, { name: 'orders' }, { name: 'secret' }]));
  await run(admin.deleteTopics(['orders', 'secret']));
  const seen = async (name: string, right: object) => {
    const client = await user(name, { operation: 'Describe', ...right } as never);
    const topics = await run(client.admin().describeTopics([], { withHidden: true }));
    return topics.map((topic) => topic.name.replace(/~.*/, '~')).sort();
  };
  expect(await seen('team', { topic: 'orders' })).toEqual(['orders~']);
  expect(await seen('operator', { cluster: true })).toEqual(['live', 'orders~', 'secret~']);
});

test('a table comes back with its keys and their versions', async () => {
  const { run, client, pass } = await clientWorld({ nodes: 3 });
  const admin = client.admin();
  await run(admin.createTable('e'));
  const table = client.table('e', { key: 'string', value: 'string' });
  await run(table.put('k', 'one'));
  const before = await run(table.get('k'));
  await run(admin.deleteTopic('e'));
  await pass(2_000);
  await run(admin.undeleteTopic('e'));
  await run(table.put('j', 'two'));
  expect([before?.value, await run(table.get('k'))]).toEqual(['one', before]);
});

test('a queue goes on where it was', async () => {
  const w = await queueWorld();
  const { seen } = w.work();
  await w.send([1, 2]);
  await w.pass(2_000);
  await w.run(w.admin.deleteTopic('t'));
  await w.pass(180_000);
  await w.run(w.admin.undeleteTopic('t'));
  await w.send([3]);
  await w.pass(5_000);
  expect([seen, await w.counts()]).toEqual([['1#1', '2#1', '3#1'], IDLE]);
});

test('scheduled records wait without an alarm, and then arrive in order, or go with the purge', async () => {
  const w = await scheduleWorld();
  await w.schedule(['second'], { delayMs: 20_000 });
  await w.schedule(['first'], { delayMs: 10_000 });
  await w.schedule(['never'], { delayMs: 100_000 });
  await w.run(w.admin.deleteTopic('t'));
  await w.pass(60_000);
  expect([await w.metric('overdue_seconds'), w.warnings()]).toEqual([0, []]);
  await w.run(w.admin.undeleteTopic('t'));
  await w.pass(3_000);
  expect(await w.cluster.values('t')).toEqual(['first', 'second']);
  await w.run(w.admin.deleteTopic('t'));
  await w.pass(60_000);
  expect(await w.metric('records_total{outcome="dropped"}')).toBe(0);
  await w.run(w.admin.purgeTopic('t'));
  await w.pass(3_000);
  expect(await w.metric('records_total{outcome="dropped"}')).toBe(1);
});

test('a scheduled record that is sent again after an undelete under another name arrives once', async () => {
  const w = await scheduleWorld({ nodes: 3 });
  await w.cluster.move('__scheduled', 0, 1, 2);
  await w.cluster.move('t', 0, 3, 2);
  w.peers.deliver = (handle) => handle().then(() => Promise.reject(lostResponse()));
  await w.schedule(['first'], { delayMs: 100 });
  await w.schedule(['second'], { delayMs: 10_000 });
  await w.pass(1_000);
  expect(await w.cluster.values('t')).toEqual(['first']);
  await w.run(w.admin.deleteTopic('t'));
  await w.run(w.admin.undeleteTopic('t', { newName: 'u' }));
  w.peers.deliver = (handle) => handle();
  await w.pass(15_000);
  expect(await w.cluster.values('u')).toEqual(['first', 'second']);
});

describe('a transaction that is open when its topic is deleted', () => {
  const undelete = { name: 'orders', topicId: '', newName: '', configs: {} };

  test.each([true, false])('gets its marker there (commit: %s)', async (commits) => {
    const t = await TransactionWorld.open();
    const { world } = t;
    const producer = await t.producer();
    await world.run(producer.send('a'));
    await world.run(producer.commitOffset(1));
    await world.run(t.api.deleteTopics([{ name: 'orders' }]));
    await producer.finish(commits);
    expect((await world.run(t.api.describeTransaction('billing'))).state).toMatch(/^Complete/);
    await world.run(t.api.undeleteTopic(undelete));
    await world.pass(200);
    expect([await t.values(), await t.offset(), t.partition().lastStableOffset]).toEqual(
      commits ? [['a'], 1, 2] : [[], undefined, 2],
    );
  });

  test('keeps its offset from a new topic of the same name', async () => {
    const t = await TransactionWorld.open();
    const { world } = t;
    const [first, second] = [await t.producer('first'), await t.producer('second')];
    await world.run(first.commitOffset(5));
    await world.run(t.api.deleteTopics([{ name: 'orders' }]));
    await world.createTopic('orders', 1);
    expect(await t.offset()).toBeUndefined();
    expect(await world.run(second.commitOffset(1))).toBe('COORDINATOR_LOAD_IN_PROGRESS');
    await world.run(t.api.undeleteTopic({ ...undelete, newName: 'old' }));
    expect(await t.offset()).toBe('pending');
    await first.finish(true);
    expect(await world.run(second.commitOffset(1))).toBe('NONE');
    await second.finish(true);
    const offsets = await world.run(t.api.fetchStableOffsets('readers'));
    expect(offsets.map((each) => `${each.partition.topic}@${each.offset}`).sort()).toEqual([
      'old@5',
      'orders@1',
    ]);
  });
});
