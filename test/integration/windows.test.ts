import { readdirSync } from 'node:fs';
import { expect, onTestFinished, test, vi } from 'vitest';
import { nodeEnv } from '../../src/base/env/node-env.ts';
import { NodeStores } from '../../src/base/env/node-stores.ts';
import { windowsFiles } from '../../src/base/env/windows-files.ts';
import { GrpcTransport } from '../../src/base/rpc/grpc/grpc-transport.ts';
import { noMetrics } from '../../src/base/telemetry/no-metrics.ts';
import { connect } from '../../src/client/main.ts';
import { Server } from '../../src/server/server.ts';
import { TemporaryFolder } from '../support/processes.ts';
import { type LogLine, recordingLogger } from '../support/recording-logger.ts';
import { WindowsDisk } from '../support/windows-disk.ts';

// A real server on real files, behind a port that refuses what Windows refuses. No Windows runs
// here.

const settings = new Map(
  Object.entries({
    'grpc.listener': '127.0.0.1:0',
    'kafka.listeners': '',
    'http.listener': '',
    'log.retention.check.interval.ms': '50',
    'log.cleaner.backoff.ms': '50',
    'log.marks.interval.ms': '50',
  }),
);
const small = { 'segment.bytes': '1MiB' };
const value = 'x'.repeat(200_000);
const eventually = (check) => vi.waitFor(check, { timeout: 20_000, interval: 20 });

async function startOnWindows(dataDir: string) {
  const real = nodeEnv();
  const disk = new WindowsDisk(real.files);
  const files = windowsFiles(disk, real.timers);
  const env = { ...real, files, stores: new NodeStores(files) };
  const lines: LogLine[] = [];
  const failures: unknown[] = [];
  const fail = (error) => void failures.push(error);
  const server = await Server.start(
    { dataDir, settings },
    {
      env,
      logger: recordingLogger(lines),
      metrics: noMetrics,
      onFatal: fail,
      transport: new GrpcTransport({ onUnexpectedError: fail }, env),
    },
  );
  const client = await connect({ brokers: [server.grpcAddress] });
  const producer = client.producer({ key: 'string', value: 'string' });
  return {
    disk,
    admin: client.admin(),
    async send(topic: string, keys: string) {
      for (const key of keys) await producer.send({ topic, key, value });
    },
    async keysOf(topic: string) {
      const options = { from: 'earliest', until: 'end', key: 'string' } as const;
      const records = await Array.fromAsync(client.consumer({ topics: [topic], ...options }));
      return records.map(({ key }) => key).join('');
    },
    async [Symbol.asyncDispose]() {
      await client.close();
      await server.close();
      expect(failures).toEqual([]);
      expect(lines.filter(({ level }) => level === 'warn' || level === 'error')).toEqual([]);
    },
  };
}

function dataFolder(): string {
  const folder = new TemporaryFolder();
  onTestFinished(() => folder[Symbol.dispose]());
  return `${folder.path}/data`;
}

test('logs roll, expire and are compacted, and a restart finds them', async () => {
  const dataDir = dataFolder();
  const letters = 'abcdefghijkl';
  let kept;
  {
    await using node = await startOnWindows(dataDir);
    await node.admin.createTopics([
      { name: 'all', partitionCount: 1, configs: small },
      { name: 'recent', partitionCount: 1, configs: { ...small, 'retention.bytes': '1MiB' } },
      { name: 'latest', partitionCount: 1, configs: { ...small, 'cleanup.policy': 'compact' } },
      // The cleaner closes its only segment, which was open for writing a moment ago.
      { name: 'few', partitionCount: 1, configs: { 'cleanup.policy': 'compact' } },
    ]);
    await Promise.all([
      node.send('few', 'aaaaab'),
      node.send('all', letters),
      node.send('recent', letters),
      node.send('latest', 'zababababababc'),
    ]);
    await eventually(async () => expect(await node.keysOf('recent')).toBe('fghijkl'));
    await eventually(async () => expect(await node.keysOf('latest')).toMatch(/^z[ab]{2,5}c$/));
    await eventually(async () => expect(await node.keysOf('few')).toBe('ab'));
    kept = await node.keysOf('latest');
  }
  await using node = await startOnWindows(dataDir);
  expect(await node.keysOf('all')).toBe(letters);
  expect(await node.keysOf('recent')).toBe('fghijkl');
  expect(kept).toMatch(new RegExp([...(await node.keysOf('latest'))].join('.*')));
  expect(await node.keysOf('latest')).toMatch(/^z.*abc$/);
});

test('compaction and deletion wait for a reader of their files', async () => {
  const dataDir = dataFolder();
  await using node = await startOnWindows(dataDir);
  const whileOpen = async (change) => {
    const reader = await node.disk.open(`${dataDir}/t-0/${'0'.repeat(20)}.log`, 'read');
    node.disk.blocked.length = 0;
    const changed = change();
    await eventually(() => expect(node.disk.blocked).not.toEqual([]));
    await reader.close();
    await changed;
  };
  const topic = {
    name: 't',
    partitionCount: 1,
    configs: { ...small, 'cleanup.policy': 'compact' },
  };
  await node.admin.createTopic(topic);
  await node.send('t', 'a');

  await whileOpen(() => node.send('t', 'aaaab'));
  await eventually(async () => expect(await node.keysOf('t')).toBe('ab'));

  await whileOpen(() => node.admin.deleteTopics(['t']));
  await eventually(() => expect(readdirSync(dataDir)).not.toContain('t-0'));
  await node.admin.undeleteTopic('t');
  expect(await node.keysOf('t')).toBe('ab');

  await whileOpen(() => node.admin.deleteTopics(['t'], { purge: true }));
  await eventually(() => expect(readdirSync(dataDir).join()).not.toContain('t-0'));
});

test('two topics cannot share a folder through names that differ only in case', async () => {
  const dataDir = dataFolder();
  {
    await using node = await startOnWindows(dataDir);
    await node.admin.createTopic({ name: 'orders', partitionCount: 1 });
    await node.send('orders', 'a');
    await expect(node.admin.createTopic({ name: 'Orders', partitionCount: 1 })).rejects.toThrow(
      'topic "Orders" collides with topic "orders": the file system of the data directory ignores case',
    );

    const reader = await node.disk.open(`${dataDir}/orders-0/partition.metadata`, 'read');
    const deleted = node.admin.deleteTopics(['orders']);
    await eventually(() => expect(node.disk.blocked).not.toEqual([]));
    const sent = node.admin
      .createTopic({ name: 'Orders', partitionCount: 1 })
      .then(() => node.send('Orders', 'b'));
    // The new log must wait until the old one has left the folder.
    await eventually(() => expect(node.disk.blocked.length).toBeGreaterThan(8));
    await reader.close();
    await Promise.all([deleted, sent]);
  }
  await using node = await startOnWindows(dataDir);
  expect(await node.keysOf('Orders')).toBe('b');
});
