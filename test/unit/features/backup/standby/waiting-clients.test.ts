import { expect, test } from 'vitest';
import { nodeCaller } from '../../../../../src/base/model/caller.ts';
import { scheduleMethod } from '../../../../../src/base/rpc/api/schedule-service.ts';
import { adminMethods, groupMethods } from '../../../../../src/base/rpc/api/services.ts';
import { outcomesOf } from '../../../../../src/client/admin/failed-items.ts';
import { restoreBackup } from '../../../../../src/features/backup/restore.ts';
import { anotherClient } from '../../../../support/client-world.ts';
import { callRecords } from '../../../../support/record-calls.ts';
import { type BackupWorld, strings } from '../backup-world.ts';
import { offsetsOf } from '../restore/readers.ts';
import { beforeCalls, imageOf, twoSites } from './two-sites.ts';

function consume({ client }: BackupWorld, from: 'earliest' | 'latest') {
  const values: unknown[] = [];
  const consumer = client.consumer({ group: 'g', topics: ['t'], from, ...strings });
  void consumer.run({}, ({ value }) => void values.push(value));
  return { values, consumer };
}

/** Group g has read the first of two records. */
async function followed() {
  const sites = await twoSites();
  const { original } = sites;
  await original.cluster.addTopic('t');
  await original.send('t', ['k=read']);
  const { consumer } = consume(original, 'earliest');
  await original.pass(5_000);
  await original.run(consumer.close());
  await original.send('t', ['k=unread']);
  await sites.sync();
  return sites;
}

test.for([
  ['earliest', false],
  ['earliest', true],
  ['latest', false],
] as const)(
  'a consumer from %s waits at a standby, and continues at its offset (promotion killed: %s)',
  async ([from, isKilled]) => {
    const { standby, kill } = await followed();
    const { values } = consume(standby, from);
    // Looking up the latest offsets has a timeout.
    await standby.pass(from === 'latest' ? 0 : 150_000);
    if (isKilled) await kill(Number.POSITIVE_INFINITY);
    await standby.pass(10_000);
    await standby.restore();
    await standby.pass(10_000);
    expect(values).toEqual(['unread']);
  },
);

test('a standby tells Kafka clients to retry, and not that their group has no offsets', async () => {
  const { standby } = await followed();
  const broker = standby.cluster.servers.node(1).server!.broker.api.as(nodeCaller);
  await standby.run(broker.findCoordinator('g'));
  for (const call of [
    () => broker.fetchOffsets('g'),
    () => broker.fetchStableOffsets('g'),
    () => broker.joinGroup('g', { sessionTimeoutMs: 30_000 } as never),
    () =>
      broker.commitOffsets('g', { memberId: '', instanceId: null, generation: -1, offsets: [] }),
    () => broker.heartbeatShare({ groupId: 'q', memberId: 'm' } as never),
    () => broker.heartbeatModern({ groupId: 'g', memberId: 'm' } as never),
  ])
    await expect(standby.run<unknown>(call())).rejects.toMatchObject({
      error: { name: 'COORDINATOR_LOAD_IN_PROGRESS' },
    });
});

test.for([
  [2, ['new', 'newer']],
  [3, 'INCONSISTENT_TOPIC_ID'],
] as const)(
  'a replay that a standby has refused checks its checkpoint %i against the promoted backup',
  async ([offset, outcome]) => {
    const { original, standby } = await followed();
    const { topicId } = await original.run(original.admin.describeTopic('t'));
    const from = { topic: 't', topicId, offsets: [offset] };
    const replay = standby.client.replay('t', { from, ...strings });
    const read = async () => {
      const values: unknown[] = [];
      for await (const { value } of replay) {
        values.push(value);
        if (value === 'newer') break;
      }
      return values;
    };
    await expect(standby.run(read())).rejects.toThrow(/is a standby/);
    await standby.restore();
    await standby.send('t', ['k=new', 'k=newer']);
    expect(await standby.run(read().catch(({ code }) => code))).toEqual(outcome);
  },
);

test('a cancellation waits for an interrupted plain restore, too', async () => {
  const { original, standby: target } = await twoSites();
  await original.cluster.addTopic('t');
  await original.run(
    original.producer.schedule({ topic: 't', id: 'a', key: 'k', value: 'a', delayMs: 60_000 }),
  );
  await original.backUp();
  const deps = target.depsOf(target.client);
  beforeCalls(
    deps.cluster,
    ({ path }) => path.endsWith('FinishRestore') && Promise.reject(new Error('killed')),
  );
  await expect(target.run(restoreBackup(deps, {}))).rejects.toThrow('killed');
  const cancelled = target.producer.cancel({ topic: 't', id: 'a' });
  await target.pass(10_000);
  await target.restore();
  await target.run(cancelled);
  await target.pass(90_000);
  expect(await target.read('t')).toEqual([]);
});

test('a cancellation and a replacement that wait at a standby outlast the promotion', async () => {
  const { original, standby, sync, kill } = await followed();
  const record = { topic: 't', key: 'k', delayMs: 60_000 };
  for (const id of ['a', 'b'])
    await original.run(original.producer.schedule({ ...record, id, value: `old ${id}` }));
  await sync();
  const calls = Promise.all([
    standby.producer.cancel({ topic: 't', id: 'a' }),
    standby.producer.schedule({ ...record, id: 'b', value: 'new b' }),
  ]);
  await standby.pass(10_000);
  await kill(Number.POSITIVE_INFINITY);
  await standby.pass(10_000);
  await standby.restore();
  await standby.run(calls);
  await standby.pass(90_000);
  expect((await standby.read('t')).slice(2)).toEqual(['2:k=new b']);
});

test('a transaction that waits at a standby commits after the promotion', async () => {
  const { standby } = await followed();
  const done = standby.client
    .producer({ ...strings, transactionalId: 'x' })
    .transaction((transaction) => transaction.send({ topic: 't', key: 'k', value: 'new' }));
  await standby.pass(10_000);
  await standby.restore();
  await standby.run(done);
  expect(await standby.read('t')).toEqual(['0:k=read', '1:k=unread', '2:k=new']);
});

test('a transaction that times out at a standby leaves no marker in its topics', async () => {
  const { original, standby, sync, promote } = await followed();
  const done = standby.client
    .producer({ ...strings, transactionalId: 'x' })
    .transaction((transaction) => transaction.send({ topic: 't', key: 'k', value: 'new' }))
    .catch(() => 'failed');
  await standby.pass(200_000);
  expect(await standby.run<unknown>(done)).toBe('failed');
  await original.send('t', ['k=later']);
  await sync();
  expect((await promote()).records['t']).toHaveLength(3);
});

test('a standby hands out no producer id that a producer of the original may have', async () => {
  const { original, standby } = await followed();
  const { cluster } = standby.depsOf(standby.client);
  const { producerId } = await standby.run(cluster.callAny(adminMethods.allocateProducerId, {}));
  expect(producerId).toBeGreaterThan(imageOf(original).nextProducerId);
});

test('a replay whose start spans the promotion refuses a checkpoint beyond the backup', async () => {
  const { original, standby } = await followed();
  const { topicId } = await original.run(original.admin.describeTopic('t'));
  const client = await anotherClient(standby);
  const { channels } = standby.depsOf(client).cluster;
  const promoted = Promise.withResolvers<void>();
  const callAny = channels.callAny.bind(channels);
  channels.callAny = (...all) => callAny(...all).finally(() => promoted.promise);
  const replay = client.replay('t', { from: { topic: 't', topicId, offsets: [3] } });
  const first = replay[Symbol.asyncIterator]().next();
  await standby.pass(100);
  await standby.restore();
  await standby.send('t', ['k=new', 'k=newer']);
  promoted.resolve();
  await expect(standby.run(first)).rejects.toThrow(/older than the checkpoint/);
});

/** Ends a promotion when it has restored the queues and offsets, and not yet the jobs. */
async function interruptPromotion(standby: BackupWorld): Promise<void> {
  const deps = standby.depsOf(standby.client);
  beforeCalls(deps.cluster, ({ path }) => {
    if (path.endsWith('RestoreJobs')) throw new Error('killed');
  });
  await expect(standby.run(restoreBackup(deps, { promotes: true }))).rejects.toThrow('killed');
}

test('a standby refuses to alter a topic, except for the settings of its replicas', async () => {
  const { standby, promote } = await followed();
  const { admin, run } = standby;
  const [grown] = await run(outcomesOf(admin.createPartitions([{ name: 't', totalCount: 3 }])));
  const [kept] = await run(
    outcomesOf(admin.alterConfigs([{ name: 't', set: { 'retention.ms': -1 } }])),
  );
  const [own] = await run(
    outcomesOf(admin.alterConfigs([{ name: 't', set: { 'min.insync.replicas': 1 } }])),
  );
  await promote();
  for (const outcome of [grown, kept]) expect(outcome!.error?.message).toMatch(/is a standby/);
  expect(own!.error).toBeUndefined();
});

test('the offsets of a transaction that waits at a standby outlast the promotion', async () => {
  const { standby } = await followed();
  const done = standby.client
    .producer({ ...strings, transactionalId: 'x' })
    .transaction((each) => each.commitOffsets('g', [{ topic: 't', partition: 0, nextOffset: 2 }]));
  await standby.pass(10_000);
  await standby.restore();
  await standby.run(done);
  // The markers follow the response.
  await standby.pass(1_000);
  expect(await offsetsOf(standby, 'g')).toEqual([2]);
});

test.for([false, true])(
  'a standby refuses what its promotion would undo (promotion begun: %s)',
  async (hasBegun) => {
    const { original, standby, sync, promote } = await followed();
    await original.run(original.admin.createQueue('q', { topics: ['t'] }));
    await sync();
    if (hasBegun) await interruptPromotion(standby);
    const { admin, run } = standby;
    const { cluster } = standby.depsOf(standby.client);
    const cancellation = {
      topic: 't',
      topicId: new Uint8Array(0),
      serial: 0,
      entries: [{ id: 'a', cancel: true, atMs: 0, delayMs: 0, headers: [] }],
    };
    const reset = { groupId: 'g', offsets: [{ topic: 't', partition: 0, offset: 2 }] };
    for (const call of [
      () => admin.deleteGroup('g'),
      () => admin.deleteGroupOffsets('g', [{ topic: 't', partitions: [0] }]),
      () => admin.deleteQueue('q', { force: true }),
      () => admin.listSchedules('t'),
      () =>
        admin
          .alterConfigs([{ name: 't', set: { 'retention.bytes': -1 } }])
          .then(([outcome]) => outcome!.error && Promise.reject(outcome!.error)),
      () => cluster.callAny(groupMethods.resetOffsets, reset as never),
      () =>
        cluster
          .callAny(scheduleMethod, cancellation as never)
          .then(({ error }) => error && Promise.reject(new Error(error.message))),
    ])
      await expect.soft(run<unknown>(call()), `${call}`).rejects.toThrow(/is a standby/);
    await promote({ configs: { 'retention.ms': '-1' } });
  },
);

test('a repeated promotion replaces the --config of the first', async () => {
  const { original, sync, kill, promote } = await followed();
  await original.run(original.admin.createQueue('q', { topics: ['t'] }));
  await sync();
  await kill(Number.POSITIVE_INFINITY, { configs: { 'segment.ms': '999999999' } });
  await promote({ configs: { 'retention.ms': '-1' } });
});

test('the gateway tells a worker that it has reached a standby', async () => {
  const { cluster, run } = (await followed()).standby;
  const channel = cluster.servers.transport.connect(cluster.addresses[0]!, {
    maxMessageBytes: 1024 * 1024,
  });
  await expect(run(callRecords(channel, 'take', { queue: 'q' }))).rejects.toThrow(/is a standby/);
  channel.close();
});

test('a worker that starts during a promotion waits for its jobs', async () => {
  const { original, standby, sync } = await followed();
  await original.run(original.admin.createQueue('q', { topics: ['t'], from: 'earliest' }));
  await sync();
  await interruptPromotion(standby);
  const values: unknown[] = [];
  void standby.client.queue('q', strings).run(({ value }) => void values.push(value));
  await standby.pass(10_000);
  await standby.restore();
  await standby.pass(10_000);
  expect(values.sort()).toEqual(['read', 'unread']);
});

test('ifNotExists finds a topic that a standby has', async () => {
  const { run, admin } = (await followed()).standby;
  const ensure = (name: string) => run(admin.createTopic({ name }, { ifNotExists: true }));
  expect(await ensure('t')).toMatchObject({ name: 't' });
  await expect(ensure('new')).rejects.toThrow(/is a standby/);
});
