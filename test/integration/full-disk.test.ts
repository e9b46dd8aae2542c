import { execFileSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { ClusterProcesses, until } from '../support/cluster-processes.ts';
import { run, TemporaryFolder } from '../support/processes.ts';

const MIB = 1024 * 1024;

/** A small disk of its own, which takes the rights of root; `undefined` without them. */
function mountDisk(path) {
  try {
    mkdirSync(path);
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=400m', 'tmpfs', path], { stdio: 'ignore' });
    return path;
  } catch {
    return undefined;
  }
}

const folder = new TemporaryFolder();
const disk = mountDisk(`${folder.path}/disk`);
const { TMPDIR } = process.env;

beforeAll(() => {
  if (disk !== undefined) process.env.TMPDIR = disk;
});
afterAll(() => {
  if (TMPDIR === undefined) delete process.env.TMPDIR;
  else process.env.TMPDIR = TMPDIR;
  if (disk !== undefined) execFileSync('umount', [disk]);
  folder[Symbol.dispose]();
});

test('a disk that is too full takes no records, and the metadata go on', async () => {
  await using cluster = ClusterProcesses.alone('--set', 'log.disk.free.min.bytes=1000000GiB');
  await cluster.start(1);
  const { address } = cluster.node(1);
  await cluster.ask(1, 'topic', 'create', 't', '--partitions', '1');
  const produce = ['produce', 't', '--timeout', '1s', '--brokers', address];
  const refused = await run(produce, 'one\n');
  expect(refused.code).toBe(5);
  expect(refused.stderr).toContain('log.disk.free.min.bytes');
  expect(cluster.node(1).log).toContain('the disk is full');
  await cluster.ask(1, 'topic', 'alter', 't', '--partitions', '2');
});

// Only root can make a small disk.
test.skipIf(disk === undefined)(
  'three brokers on one disk stop taking records before it is full, and go on when there is space',
  async () => {
    await using cluster = await ClusterProcesses.started();
    const client = await cluster.connect();
    const admin = client.admin();
    await admin.createTopics([
      { name: 'large', partitionCount: 6, configs: { 'segment.bytes': 8 * MIB } },
      { name: 'small', partitionCount: 3 },
    ]);
    const value = new Uint8Array(100_000).map((_, i) => (i * 7919) >> 3);
    const producer = client.producer({ deliveryTimeoutMs: 3_000 });
    // A follower may be the first to refuse records: then its leader waits for it, and the producer
    // for both.
    await until('a refusal names the setting', async () => {
      const sent = Array.from({ length: 40 }, () => producer.send({ topic: 'large', value }));
      const outcomes = await Promise.allSettled(sent);
      return outcomes.some(({ reason }) => reason?.message.includes('log.disk.free.min.bytes'));
    });
    await producer.close();

    // Nobody has ended, and the metadata go on.
    const { brokers } = await admin.describeCluster();
    expect(brokers).toHaveLength(3);
    await admin.createTopic({ name: 'more', partitionCount: 3 });
    const patient = client.producer({ value: 'string' });
    const waiting = patient.send({ topic: 'small', value: 'waits for space' });
    await admin.deleteTopic('large');
    expect((await waiting).offset).toBe(0);
    await until('all is well', async () => (await cluster.try(1, 'cluster', 'health')).code === 0);
    await patient.close();
    await client.close();
  },
);
