import { expect, test } from 'vitest';
import { delay } from '../../../../../src/base/env/abortable.ts';
import { type BackupWorld, backupWorld, large, strings } from '../backup-world.ts';
import { moment } from './readers.ts';

async function backedUpTable(policy = 'compact', more = {}, partitionCount = 2) {
  const world = await backupWorld();
  const configs = {
    'cleanup.policy': policy,
    'segment.ms': '1000',
    'min.cleanable.dirty.ratio': '0',
    'max.compaction.lag.ms': '1000',
    'delete.retention.ms': '1000',
    ...more,
  };
  await world.run(world.admin.createTopic({ name: 't', partitionCount, configs }));
  await world.send('t', ['a=1', 'b=1', 'c=1']);
  await world.backUp();
  return world;
}

/** Deletes the key b, and waits until its tombstone is gone, too. */
async function forget(world: BackupWorld) {
  await world.send('t', ['b']);
  await world.pass(120_000);
  // This makes compaction run again, and leaves no record.
  const producer = world.client.producer({ transactionalId: 'x', ...strings });
  await world.failure(
    producer.transaction(async (tx) => {
      await tx.send({ topic: 't', partition: 0, key: 'x', value: '' });
      throw new Error('abort');
    }),
  );
  await world.pass(1_200_000);
  expect(await world.read('t')).toEqual(['0:a=1', '2:c=1']);
}

async function restoredAt(world: BackupWorld, untilMs: number) {
  await world.backUp();
  const { plan } = await world.restore({ topic: 't', as: 'u', untilMs });
  return { records: await world.read('u'), warnings: plan.warnings.join('\n') };
}

test('a key comes back whose later tombstone no backup has seen', async () => {
  const world = await backedUpTable();
  const untilMs = await moment(world);
  await forget(world);
  const { records, warnings } = await restoredAt(world, untilMs);
  expect(records, warnings).toEqual(['0:a=1', '1:b=1', '2:c=1']);
});

test.for(['compaction', 'deletion'])(
  'the plan warns of a deleted key that comes back with what later %s took',
  async (cause) => {
    const world = await backedUpTable('compact,delete');
    await forget(world);
    await world.send('t', ['d=1']);
    const untilMs = await moment(world);
    if (cause === 'deletion') await world.cluster.deleteRecords('t', 0, 1);
    for (const text of cause === 'compaction' ? ['a=2', 'e=1'] : []) {
      await world.send('t', [text]);
      await world.pass(60_000);
    }
    const { records, warnings } = await restoredAt(world, untilMs);
    expect(records).toEqual(['0:a=1', '1:b=1', '2:c=1', '6:d=1']);
    expect(warnings).toMatch('keys that were deleted');
  },
);

test('the plan names a partition that was added between two backups, and what it lost', async () => {
  const world = await backupWorld();
  await world.cluster.addTopic('t');
  await world.backUp();
  await world.run(world.admin.createPartitions([{ name: 't', totalCount: 2 }]));
  await world.send('t', ['a=1', 'b=1', 'c=1'], { partition: 1 });
  const untilMs = await moment(world);
  await world.cluster.deleteRecords('t', 1, 2);
  const { warnings } = await restoredAt(world, untilMs);
  expect(await world.read('u', 1)).toEqual(['2:c=1']);
  expect(warnings).toMatch('t-1: the first 2 records had been deleted');
  expect(warnings).toMatch('t gets 2 partitions, and had 1');
});

/** Writes to partition 0 at once, and to partition 1 after five seconds. */
const slowTransaction = ({ client, env }: BackupWorld) =>
  client.producer({ transactionalId: 'x', ...strings }).transaction(async (tx) => {
    await tx.send({ topic: 't', partition: 0, key: 'a', value: '2' });
    await delay(5_000, env.timers);
    await tx.send({ topic: 't', partition: 1, key: 'z', value: '2' });
  });

test.for([false, true])(
  'a left-out transaction has displaced a value, pruned %s',
  async (isPruned) => {
    const world = await backedUpTable();
    const slow = slowTransaction(world);
    await world.pass(1_000);
    const untilMs = await moment(world);
    await world.run(slow);
    await world.pass(120_000);
    await world.backUp({ full: true });
    if (isPruned) await world.prune();
    const { records, warnings } = await restoredAt(world, untilMs);
    expect(records).toEqual(['0:a=1', '1:b=1', '2:c=1'].slice(Number(isPruned)));
    expect(warnings).toMatch(/t-0.*compacted beyond/);
  },
);

test('the plan warns of a transaction that was open at one backup, and deleted at the next', async () => {
  const world = await backupWorld();
  await world.cluster.addTopic('t', 2);
  await world.send('t', ['a=1']);
  const slow = slowTransaction(world);
  await world.pass(1_000);
  await world.backUp();
  await world.run(slow);
  const untilMs = await moment(world);
  await world.cluster.deleteRecords('t', 0, 2);
  const { records, warnings } = await restoredAt(world, untilMs);
  expect([records, await world.read('u', 1)]).toEqual([['0:a=1'], ['0:z=2']]);
  expect(warnings).toMatch(/t-0: .*transactions that were open at backup/);
});

test('the plan warns of a cancelled record whose tombstone no backup has seen', async () => {
  const world = await backupWorld();
  const { run, producer } = world;
  const schedule = (topic: string, id: string) =>
    run(producer.schedule({ topic, id, value: 'x', delayMs: 1e7 }));
  for (const name of ['t', 'other']) await world.cluster.addTopic(name);
  await schedule('t', 'cancelled');
  await world.backUp();
  await run(producer.cancel({ topic: 't', id: 'cancelled' }));
  const untilMs = await moment(world);
  const set = { 'max.compaction.lag.ms': 1_000, 'delete.retention.ms': 1_000 };
  await run(world.admin.alterConfigs([{ name: '__scheduled', set }]));
  for (let round = 0; round < 3; round++) {
    for (let n = 0; n < 40; n++) await schedule('other', `${n}`);
    await world.pass(120_000);
  }
  await world.backUp();
  const { plan } = await (await world.another()).restore({ topic: 't', untilMs });
  expect(plan.warnings.join()).toMatch('1 scheduled record that may have been cancelled');
});

test.for([[], ['d=1']])('a later switch to compaction takes no record, %#', async (unseen) => {
  const world = await backedUpTable('delete');
  await world.send('t', ['a=2']);
  await world.backUp();
  await world.send('t', unseen);
  const expected = await world.read('t');
  const untilMs = await moment(world);
  await world.run(
    world.admin.alterConfigs([{ name: 't', set: { 'cleanup.policy': 'compact' } }], {
      force: true,
    }),
  );
  await world.pass(120_000);
  expect(await world.read('t')).toEqual(expected.slice(1));
  await world.backUp({ full: true });
  const { records, warnings } = await restoredAt(world, untilMs);
  expect(records, warnings).toEqual(expected);
});

test.for(['compaction', 'deletion'])(
  'the plan warns of %s behind a transaction that was open at the next backup',
  async (cause) => {
    const world = await backedUpTable('compact,delete');
    const slow = slowTransaction(world);
    await world.pass(1_000);
    await world.send('t', ['b=2']);
    const untilMs = await moment(world);
    await world.backUp();
    await world.run(slow);
    await world.pass(100);
    if (cause === 'deletion') await world.cluster.deleteRecords('t', 1, 2);
    else {
      await world.send('t', ['b=3']);
      await world.pass(120_000);
    }
    const { records, warnings } = await restoredAt(world, untilMs);
    expect(records.slice(3)).toEqual(['4:b=2']);
    expect(warnings).toMatch(/t-0: a transaction was open at backup/);
  },
);

test('a table comes back in a cluster, alone, and as it was at a time', async () => {
  const world = await backedUpTable(
    'compact',
    { 'key.index': 'table', 'allowed.writes': 'all' },
    1,
  );
  const untilMs = await moment(world);
  await world.send('t', ['a=2', 'b']);
  await world.pass(120_000);
  const { records } = await restoredAt(world, untilMs);
  expect(records).toEqual(['0:a=1', '1:b=1', '2:c=1']);
  for (const options of [{}, { topic: 't' }]) {
    const other = await world.another();
    await other.restore(options);
    const pairs = (await other.read('t')).map((text) => text.split(/[:=]/).slice(1));
    expect({ b: 'null', ...Object.fromEntries(pairs) }).toEqual({ a: '2', b: 'null', c: '1' });
  }
});

/** Writes a key to these partitions at once, and commits later. */
const lateCommit = (
  { client, env }: BackupWorld,
  id: string,
  key: string,
  partitions = [0],
  ms = 5_000,
) =>
  client.producer({ transactionalId: id, ...strings }).transaction(async (tx) => {
    for (const partition of partitions) await tx.send({ topic: 't', partition, key, value: id });
    await delay(ms, env.timers);
  });

test('a transaction that only committed after the time is left out', async () => {
  const world = await backedUpTable();
  const late = lateCommit(world, 'x', 'a');
  await world.pass(1_000);
  const untilMs = await moment(world);
  await world.run(late);
  await world.pass(100);
  expect((await restoredAt(world, untilMs)).records).toEqual(['0:a=1', '1:b=1', '2:c=1']);
});

test('a transaction that lies behind the end of one partition is left out of all', async () => {
  const world = await backedUpTable('delete');
  await world.send('t', ['k=fast'], { timestampMs: world.env.clock.wallMs() + 600_000 });
  await world.run(lateCommit(world, 'x', 'a', [0, 1], 0));
  await world.pass(1_000);
  const { records } = await restoredAt(world, await moment(world));
  expect([records, await world.read('u', 1)]).toEqual([['0:a=1', '1:b=1', '2:c=1'], []]);
});

test('a transaction whose marker was compacted is not left out with the next one', async () => {
  const world = await backedUpTable();
  const early = lateCommit(world, 'x', 'a', [0, 1]);
  await world.pass(3_000);
  const other = lateCommit(world, 'y', 'b');
  await world.run(early);
  await world.backUp();
  await world.run(other);
  const untilMs = await moment(world);
  await world.run(lateCommit(world, 'x', 'a'));
  for (let round = 0; round < 4; round++) {
    await world.send('t', ['d=1']);
    await world.pass(60_000);
  }
  const { records, warnings } = await restoredAt(world, untilMs);
  expect(await world.read('u', 1), warnings).toEqual(['0:a=x']);
  expect(records).toContain('3:a=x');
});

test('a value behind an open transaction comes from the backup before, after its compaction', async () => {
  const world = await backedUpTable();
  const open = lateCommit(world, 'x', 'a');
  await world.pass(1_000);
  await world.send('t', ['b=2']);
  await world.backUp();
  await world.run(open);
  const untilMs = await moment(world);
  await world.send('t', ['b=3']);
  await world.pass(120_000);
  expect((await restoredAt(world, untilMs)).records.slice(-2)).toEqual(['3:a=x', '4:b=2']);
});

test.for([false, true])(
  'a transaction is open at both backups around the time, strict %s',
  async (isStrict) => {
    const world = await backedUpTable('compact,delete');
    const long = lateCommit(world, 'x', 'a', [0], 20_000);
    await world.pass(1_000);
    const short = lateCommit(world, 'y', 'b');
    await world.pass(1_000);
    await world.send('t', ['c=2']);
    await world.backUp();
    await world.run(short);
    const untilMs = await moment(world);
    await world.cluster.deleteRecords('t', 0, 1);
    await world.backUp();
    await world.run(long);
    await world.send('t', ['b=3', 'c=3']);
    await world.pass(120_000);
    await world.backUp();
    const { plan } = await world.restore({ topic: 't', as: 'u', untilMs, isStrict });
    const expected = ['0:a=1', '1:b=1', '2:c=1', '4:b=y', '5:c=2'];
    expect(await world.read('u'), plan.warnings.join('\n')).toEqual(expected);
  },
);

test('records that the log lost behind an open transaction do not replace their successors', async () => {
  const world = await backupWorld({ nodes: 3, settings: { 'min.insync.replicas': '1' } });
  const { cluster, run, admin } = world;
  await cluster.addTopic('t');
  await cluster.move('t', 0, 2, 3);
  await world.send('t', ['a=1', 'b=1']);
  const open = lateCommit(world, 'x', 'a', [0], 30_000);
  await world.pass(2_000);
  await cluster.killNode(3);
  await cluster.fill('t', 0, 1);
  await world.backUp();
  await cluster.killNode(2);
  await cluster.startNode(3);
  await world.pass(2_000);
  await run(admin.electLeaders([], { unclean: true, force: true }));
  await cluster.startNode(2);
  await world.send('t', ['d=1', 'e=1']);
  await run(open);
  await cluster.deleteRecords('t', 0, 1);
  const { records, warnings } = await restoredAt(world, await moment(world));
  expect(records, warnings).toEqual(await world.read('t'));
  expect(warnings).toMatch('t-0: the log lost records after backup');
});

/** Backs up what `write` puts behind an open transaction. Returns a time after the commit. */
async function backedUpTail(world: BackupWorld, write: () => Promise<unknown>): Promise<number> {
  const open = lateCommit(world, 'x', 'a', [0], 20_000);
  await world.pass(1_000);
  await write();
  await world.backUp();
  await world.run(open);
  return await moment(world);
}

test('a delivery behind the end is scheduled again, though only an older tail has it', async () => {
  const world = await backedUpTable();
  const deliver = async (value: string) => {
    const record = { topic: 't', partition: 0, id: 's', key: 's', value, delayMs: 0 };
    await world.run(world.producer.schedule(record));
    await world.pass(2_000);
  };
  const untilMs = await backedUpTail(world, async () => {
    await world.send('t', ['fast=1'], { timestampMs: world.env.clock.wallMs() + 30_000 });
    await deliver('1');
  });
  await deliver('2');
  await world.pass(120_000);
  await world.backUp();
  const other = await world.another();
  const { plan } = await other.restore({ topic: 't', untilMs, isStrict: true });
  await other.pass(120_000);
  expect(await other.read('t'), plan.warnings.join('\n')).toContain('4:s=1');
});

test('the plan counts the bytes that only an older tail has', async () => {
  const world = await backedUpTable();
  const untilMs = await backedUpTail(world, () => world.send('t', large(1)));
  await world.send('t', ['k0=small']);
  await world.pass(120_000);
  await world.backUp();
  const configs = { 'cleanup.policy': 'delete', 'retention.bytes': '50000' };
  const { plan, copied } = await world.restore({
    topic: 't',
    as: 'u',
    untilMs,
    configs,
    force: true,
  });
  expect(copied).toBeGreaterThan(100_000);
  expect.soft(plan.topics[0]!.bytes).toBeGreaterThan(100_000);
  expect(plan.warnings.join()).toMatch('more than its retention.bytes');
});

test('a transaction that the newer backup has is restored, though an earlier one was deleted', async () => {
  const world = await backedUpTable('delete');
  const untilMs = await backedUpTail(world, async () => {
    await world.send('t', ['d=1']);
    void lateCommit(world, 'y', 'b');
    await world.pass(1_000);
  });
  await world.cluster.deleteRecords('t', 0, 5);
  const { records, warnings } = await restoredAt(world, untilMs);
  expect(records.slice(3), warnings).toEqual(['4:d=1', '5:b=y']);
});

test('a tail is restored after the deletion of all records', async () => {
  const world = await backedUpTable('delete');
  const untilMs = await backedUpTail(world, () => world.send('t', ['d=1']));
  await world.cluster.deleteRecords('t', 0, 6);
  expect((await restoredAt(world, untilMs)).records.slice(3)).toEqual(['4:d=1']);
});
