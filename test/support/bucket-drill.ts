import { deepStrictEqual, match, ok, strictEqual } from 'node:assert/strict';
import { mkdirSync } from 'node:fs';
import type { Client } from '../../src/client/main.ts';
import type { Destination } from './backup-drill.ts';
import { ClusterProcesses, until } from './cluster-processes.ts';
import { command } from './command.ts';
import { example } from './examples.ts';
import { bucketOptions } from './level-6-features.ts';
import { finished, TemporaryFolder, varveWith } from './processes.ts';

const IDS = [1, 2, 3];
const PARTITIONS = [0, 1, 2];
const CONFIGS = { 'remote.storage.enable': true, 'segment.bytes': 65_536, 'local.retention.ms': 0 };

/** By partition, the value at each offset. */
export async function ordersIn(client: Client, topic: string): Promise<string[][]> {
  const values = PARTITIONS.map((): string[] => []);
  await using consumer = client.consumer({
    topics: [topic],
    from: 'earliest',
    until: 'end',
    value: 'string',
  });
  for await (const { partition, offset, value } of consumer) values[partition]![offset] = value!;
  return values;
}

/**
 * Loses all nodes of a cluster long after its backup, and follows the manual to get the records
 * back from its encrypted bucket.
 */
export async function bucketDrill(bucket: Destination): Promise<void> {
  using folder = new TemporaryFolder();
  const { path } = folder;
  const { store, variables } = bucket;
  await command(['backup', 'keygen', `${path}/key`]);
  const { sent, uploaded } = await runAndLose(bucket, path);
  mkdirSync(`${path}/new`);
  await using site = ClusterProcesses.alone(...bucketOptions(`${path}/new`));
  await site.start(1);
  await using client = await site.connect();
  const varve = (line: string) =>
    finished(
      varveWith(variables, [
        ...line.replace('/mnt/history', store.location).split(' ').slice(1),
        '--brokers',
        site.node(1).address,
      ]),
    );
  async function follow(lines: string, topic: string): Promise<void> {
    for (const line of lines.trim().split('\n')) {
      const { code, stderr } = await varve(`${line} --key-file ${path}/key`);
      strictEqual(code, 0, stderr);
    }
    for (const [at, values] of (await ordersIn(client, topic)).entries()) {
      ok(values.length >= uploaded[at]!, `${topic}-${at} has ${values.length} of ${uploaded[at]}`);
      deepStrictEqual(values, sent[at]!.slice(0, values.length));
    }
  }
  match((await varve('varve backup restore /mnt/history')).stderr, /varve tier restore/);
  match((await varve('varve tier restore /mnt/history')).stderr, /is encrypted.*--key-file/);
  match((await varve(`varve backup restore ${path}/backups`)).stderr, /varve tier restore/);
  await follow(
    example('src/manual/operating/restore-bucket.md', 'Beside a restored backup'),
    'orders-uploaded',
  );
  await client.admin().deleteTopic('orders', { purge: true });
  await follow(
    example('src/manual/operating/restore-bucket.md', 'Restore from the tiered bucket'),
    'orders',
  );
}

/** Each node is killed once while it has segments to upload, and then all are. */
async function runAndLose({ store, variables }: Destination, path: string) {
  const settings = [`remote.storage.key.file=${path}/key`, 'remote.storage.delete.delay.ms=1000'];
  await using cluster = await ClusterProcesses.prepared(
    IDS,
    ...bucketOptions(store.location),
    ...settings.flatMap((each) => ['--set', each]),
  );
  for (const node of cluster.nodes.values()) node.variables = variables;
  await cluster.start(...IDS);
  await using client = await cluster.connect();
  const admin = client.admin();
  await admin.createTopic({ name: 'orders', partitionCount: PARTITIONS.length, configs: CONFIGS });
  const producer = client.producer({ value: 'string' });
  const sent = PARTITIONS.map((): string[] => []);
  const send = (count: number) =>
    Promise.all(
      sent.map(async (values, partition) => {
        for (let n = 0; n < count; n++) {
          const value = `${partition}/${values.length}`.padEnd(10_000, '.');
          values[(await producer.send({ topic: 'orders', partition, value })).offset] = value;
        }
      }),
    );
  await send(10);
  await cluster.ask(1, 'backup', 'create', `${path}/backups`);
  const uploaded = PARTITIONS.map(() => 0);
  for (const id of IDS) {
    await send(30);
    await cluster.node(id).kill();
    await send(10);
    await cluster.bringBack(id, client);
    await until('the new leaders have uploaded', async () => {
      const { partitions, problems } = await admin.describeTiers();
      for (const { partition, uploadedTo } of partitions) uploaded[partition] = uploadedTo;
      return problems.length === 0 && sent.every(({ length }, at) => uploaded[at]! > length - 10);
    });
  }
  deepStrictEqual(await ordersIn(client, 'orders'), sent);
  await send(20);
  await Promise.all(IDS.map((id) => cluster.node(id).kill()));
  return { sent, uploaded };
}
