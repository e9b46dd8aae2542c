import { once } from 'node:events';
import { createServer } from 'node:net';
import { expect, test } from 'vitest';
import { parseAddress } from '../../../src/base/rpc/address.ts';
import { silentLogger } from '../../../src/base/telemetry/logger.ts';
import type { Client } from '../../../src/client/main.ts';
import { startCluster } from '../../../src/testing/main.ts';
import { KafkaCaller } from '../../support/kafka-caller.ts';
import { type LogLine, recordingLogger } from '../../support/recording-logger.ts';

const quiet = { logger: silentLogger };

async function read(client: Client): Promise<unknown[]> {
  const values = [];
  const all = { topics: ['t'], from: 'earliest', until: 'end', value: 'json' } as const;
  for await (const { value } of client.consumer(all)) values.push(value);
  return values;
}

test('records outlive a killed leader, an isolated one, and the death of all', async () => {
  const log: LogLine[] = [];
  await using cluster = await startCluster({ topics: { t: 1 }, logger: recordingLogger(log) });
  const { addresses } = cluster;
  await using client = await cluster.connect(quiet);
  const producer = client.producer({ value: 'json' });
  const send = (value: number) => producer.send({ topic: 't', value });
  const inSync = async () => (await client.admin().describeTopic('t')).partitions[0]!.isrIds;
  await send(1);

  const killed = await cluster.leaderOf('t', 0);
  await Promise.all([send(2), cluster.kill(killed), send(3)]);
  expect(await cluster.leaderOf('t', 0)).not.toBe(killed);
  await cluster.restart(killed);
  expect(await inSync()).toContain(killed);

  const isolated = await cluster.leaderOf('t', 0);
  await Promise.all([cluster.isolate(isolated), send(4)]);
  expect(await cluster.leaderOf('t', 0)).not.toBe(isolated);
  await cluster.heal();
  expect(await inSync()).toContain(isolated);

  for (const id of [1, 2, 3]) await cluster.kill(id);
  await expect(cluster.leaderOf('t', 0)).rejects.toThrow('most nodes are killed or isolated');
  // The first one has no majority, and is killed once more while it waits for one.
  for (const id of [1, 1, 2]) await cluster.restart(id);
  await expect(cluster.leaderOf('t', 0)).rejects.toThrow('compare its log with node 3');
  await cluster.restart(3);
  await send(5);
  expect(await read(client)).toEqual([1, 2, 3, 4, 5]);
  expect(cluster.addresses).toEqual(addresses);
  expect(log.filter(({ level }) => level === 'error')).toEqual([]);
  expect(log.map(({ message }) => message)).not.toContain('stopped');
});

test('Kafka clients are told the addresses of the cluster, and a dead node keeps its ports', async () => {
  const cluster = await startCluster({
    topics: { t: { partitionCount: 3, replicationFactor: 1 } },
  });
  const kafka = new KafkaCaller(cluster.kafkaAddresses[0]!);
  const ask = () => kafka.ask('Metadata', 4, { topics: [], allowAutoTopicCreation: false });
  const brokers = cluster.kafkaAddresses.map(parseAddress);
  expect(await ask()).toMatchObject({ brokers });

  const leaders = await Promise.all([0, 1, 2].map((index) => cluster.leaderOf('t', index)));
  await cluster.kill(1);
  await expect(ask()).rejects.toThrow('the connection was closed');
  await expect(cluster.leaderOf('t', leaders.indexOf(1))).rejects.toThrow(/has no leader/);
  const stranger = createServer().listen(brokers[0]);
  await expect(once(stranger, 'listening')).rejects.toThrow('EADDRINUSE');
  await cluster.close();
});

test('wrong ids, topics and partitions are named', async () => {
  const cluster = await startCluster({ nodes: 1, topics: { t: 2 } });
  await expect(cluster.kill(0)).rejects.toThrow('id of a node must be a whole number from 1 to 1');
  await expect(cluster.isolate('1' as never)).rejects.toThrow('not the text "1"');
  await expect(cluster.restart(cluster.leaderOf('t', 0) as never)).rejects.toThrow('await');
  await expect(cluster.leaderOf('u', 0)).rejects.toThrow('the cluster has no topic u');
  await expect(cluster.leaderOf('t', 2)).rejects.toThrow('from 0 to 1, not 2');
  await cluster.close();
  await cluster.close();
  await expect(cluster.restart(1)).rejects.toThrow('the cluster is closed');
  await expect(cluster.connect()).rejects.toThrow('the cluster is closed');
});

test.each([
  [3, 'such as { nodes: 3 }'],
  [{ nodes: 10 }, 'nodes must be a whole number from 1 to 9, not 10'],
  [{ brokers: 3 }, '`startCluster` has no `brokers`; it has nodes, topics'],
  [{ settings: { 'node.id': '7' } }, 'sets node.id for each node'],
  [{ settings: { 'log.segment.byte': '1MiB' } }, 'log.segment.byte'],
  [{ nodes: 1, topics: { t: { replicationFactor: 2 } } }, 'topic "t"'],
])('options %j are refused', async (options, message) => {
  await expect(startCluster(options as never)).rejects.toThrow(message);
});
