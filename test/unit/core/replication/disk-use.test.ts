import { describe, expect, test } from 'vitest';
import { emptyImage } from '../../../../src/core/metadata/image.ts';
import { diskUseOf } from '../../../../src/core/replication/disk-use.ts';
import { clientWorld } from '../../../support/client-world.ts';
import { filesWith } from '../../../support/files-with.ts';
import { upTo } from '../../../support/queue-world.ts';
import { keyedBatch } from '../log/log-world.ts';

const MIB = 1024 * 1024;
const RESERVE = 4 * MIB;
const SETTINGS = {
  'log.disk.free.min.bytes': `${RESERVE}`,
  'log.retention.check.interval.ms': '1s',
  'log.cleaner.backoff.ms': '1s',
  'log.journal.commit.max.bytes': '0',
  'offsets.topic.num.partitions': '3',
};
const LARGE = 'x'.repeat(50_000);

async function open(nodes: number) {
  const settings = { ...SETTINGS, 'default.replication.factor': `${nodes}` };
  const world = await clientWorld({ nodes, settings });
  const { client, run, pass } = world;
  const { servers } = world.cluster;
  const admin = client.admin();
  const ids = [...servers.nodes.keys()];
  const disk = (id: number) => servers.node(id).machine.disk.faults;
  const producer = client.producer({ deliveryTimeoutMs: 3_000, compression: 'none' });
  const send = (topic: string, key = 'k', value: string | null = LARGE) =>
    run(producer.send({ topic, key, value }));
  await run(admin.createTopic({ name: 't', configs: { 'segment.bytes': MIB } }));
  await run(admin.createTopic({ name: 'probe' }));
  /** Another program leaves these nodes less than their reserve. */
  async function fill(full = ids): Promise<void> {
    for (const id of full) disk(id).spaceLeft = 0.85 * RESERVE;
    await pass(2_000);
    // A write makes each node look at its disk.
    await send('probe', 'k', '').catch(() => {});
    if (full === ids) await expect(send('probe')).rejects.toThrow('log.disk.free.min.bytes');
  }
  return { ...world, servers, admin, ids, disk, producer, send, fill };
}

describe.each([1, 3])('on %i full disks', (nodes) => {
  test('a queue drains, also into its dead letters, and retention frees the space', async () => {
    const { admin, client, cluster, run, pass, send, fill } = await open(nodes);
    await run(admin.createQueue('q', { topics: ['t'], attempts: 1 }));
    for (const n of upTo(60)) await send('t', `${n}`);
    await fill();
    await run(admin.alterConfigs([{ name: 't', set: { 'retention.ms': 1 } }], { force: true }));
    void client.queue('q').run(({ offset }) => {
      if (offset % 20 === 0) throw new Error('boom');
    });
    await pass(20_000);
    expect(await cluster.values('q.dead-letters')).toHaveLength(3);
    expect(await cluster.values('t')).toHaveLength(0);
    expect((await send('t')).offset).toBe(60);
  });

  test('the first group joins and commits', async () => {
    const { admin, client, run, send, fill } = await open(nodes);
    await send('t');
    await fill();
    const consumer = client.consumer({ group: 'g', topics: ['t'], from: 'earliest' });
    await run(consumer.run(() => consumer.stop()));
    await run(consumer.close());
    expect((await run(admin.describeGroup('g'))).partitions).toMatchObject([{ lag: 0 }]);
  });

  test('transactions commit and abort', async () => {
    const { client, cluster, run, pass, fill } = await open(nodes);
    const filled = Promise.withResolvers<void>();
    const ends = ['aborted', 'committed'].map((value) =>
      client.producer({ transactionalId: value }).transaction(async (tx) => {
        await tx.send({ topic: 't', value });
        await filled.promise;
        if (value === 'aborted') throw new Error('no');
      }),
    );
    await pass(1_000);
    await fill();
    filled.resolve();
    await run(Promise.allSettled(ends));
    await pass(1_000);
    expect(await cluster.values('t')).toEqual(['committed']);
  });

  test('keys are erased and deleted, and schedules cancelled, but nothing is added', async () => {
    const { admin, client, producer, run, failure, fill } = await open(nodes);
    await run(admin.createEventStore('e', { snapshots: true }));
    await run(admin.createTable('k'));
    const [store, table] = [client.eventStore('e'), client.table('k')];
    await run(store.append('a', ['1'], { expected: 'none' }));
    await run(table.put('a', '1'));
    const later = { topic: 't', value: 'x', delayMs: 3_600_000 };
    await run(producer.schedule({ ...later, id: 'a' }));
    await fill();
    await run(store.erase('a'));
    await run(table.delete('a'));
    await run(producer.cancel({ topic: 't', id: 'a' }));
    for (const add of [
      () => store.append('a', ['2'], { expected: 'any', timeoutMs: 2_000 }),
      () => table.put('a', '{}', { timeoutMs: 2_000 }),
      () => producer.schedule(later),
    ])
      expect((await failure(add())).message).toContain('log.disk.free.min.bytes');
  });

  test('compaction shrinks a segment that is larger than the free space, past one that cannot', async () => {
    const { admin, servers, ids, run, pass, send, fill } = await open(nodes);
    const names = ['all-keys', 'one-key'];
    await run(admin.createTopics(names.map((name) => ({ name }))));
    for (const n of upTo(80)) {
      await send('all-keys', `${n}`);
      await send('one-key', 'k', `SECRET${LARGE}`);
    }
    await send('one-key');
    await fill();
    await run(
      admin.alterConfigs(
        names.map((name) => ({ name, set: { 'cleanup.policy': 'compact' } })),
        { force: true },
      ),
    );
    await pass(10_000);
    for (const { machine, log, fatal } of ids.map((id) => servers.node(id))) {
      expect(await run(filesWith(machine.env.files, 'SECRET'))).toEqual([]);
      expect(log.filter(({ message }) => message.includes('no space to compact'))).toHaveLength(1);
      expect(fatal).toEqual([]);
    }
    await send('t');
  });
});

test('a follower that is full before its leader deletes what its leader deletes', async () => {
  const { admin, ids, disk, run, pass, send, fill } = await open(3);
  const partition = async () => (await run(admin.describeTopic('t'))).partitions[0];
  const { leaderId } = await partition();
  const follower = ids.find((id) => id !== leaderId);
  for (const _ of upTo(70)) await send('t');
  await fill([follower]);
  for (const _ of upTo(2)) await send('t').catch(() => {});
  await pass(40_000);
  expect((await partition()).isrIds).not.toContain(follower);
  await run(admin.alterConfigs([{ name: 't', set: { 'retention.bytes': MIB } }], { force: true }));
  await pass(30_000);
  expect(disk(follower).spaceLeft).toBeGreaterThan(RESERVE);
  // It is degraded until twice its reserve has been free for a minute.
  disk(follower).spaceLeft += RESERVE;
  await pass(65_000);
  expect((await partition()).isrIds).toContain(follower);
});

test('a tombstone takes no record along, and overtakes no refused batch of its producer', () => {
  const log = {
    topicPartition: { topic: 't' },
    config: { cleanupPolicy: ['compact'] },
    producer: () => undefined,
  };
  const useOf = (values, baseSequence = 0) => {
    const producer = { id: 1, epoch: 0, baseSequence };
    return diskUseOf(
      keyedBatch(
        values.map((value) => ['k', value]),
        { producer },
      ),
      log,
      emptyImage,
    );
  };
  expect([useOf([null]), useOf([null, 'x']), useOf([null], 1)]).toEqual([
    'tombstones',
    'records',
    'records',
  ]);
});
