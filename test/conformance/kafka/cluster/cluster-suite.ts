import { match, rejects, strictEqual } from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { LOWEST_LEVEL, NEWEST_LEVEL } from '../../../../src/base/model/features.ts';
import { type Client, connect } from '../../../../src/client/main.ts';
import { giveReleased } from '../../../integration/directory-content.ts';
import {
  ClusterProcesses,
  LONG_SESSIONS,
  until,
  within,
} from '../../../support/cluster-processes.ts';
import { metric } from '../../../support/processes.ts';
import type { Suite } from '../../check.ts';
import { execute } from '../../command.ts';
import { pythonEnvironment } from '../../python-environment.ts';
import { javaClassPath } from '../disk/java-programs.ts';
import { kcat } from '../kcat.ts';
import { groupChecks } from './group-checks.ts';
import { KafkaTools } from './kafka-tool.ts';

export interface Prepared extends AsyncDisposable {
  readonly classPath: readonly string[];
  readonly cluster: ClusterProcesses;
  readonly client: Client;
  readonly tools: KafkaTools;
}

const FEATURE = 'varve.metadata.version';
const IDS = [1, 2, 3];
const rackOf = (id: number): string => `rack-${id}`;
/** As it stands in the settings of a Kafka. */
const SELECTOR = 'org.apache.kafka.common.replica.RackAwareReplicaSelector';

async function prepare(): Promise<Prepared> {
  const classPath = javaClassPath();
  const cluster = await ClusterProcesses.prepared(IDS);
  const selector = ['--set', `replica.selector.class=${SELECTOR}`];
  const heartbeats = ['--set', 'group.consumer.heartbeat.interval.ms=500'];
  for (const id of IDS)
    await cluster.add(id, '--rack', rackOf(id), ...selector, ...heartbeats, ...LONG_SESSIONS);
  await cluster.start(...IDS);
  const client = await connect({ brokers: [cluster.node(1).address] });
  return {
    classPath,
    cluster,
    client,
    tools: new KafkaTools(classPath, cluster.node(1).kafkaAddress),
    async [Symbol.asyncDispose]() {
      await client.close();
      await cluster[Symbol.asyncDispose]();
    },
  };
}

/**
 * Has a consumer in the rack of a follower read ten records, of which the follower serves the first
 * five.
 */
async function readNearby(
  cluster: ClusterProcesses,
  client: Client,
  topic: string,
  consume: (rack: string, topic: string, count: number) => Promise<string>,
  comesBack = false,
): Promise<void> {
  const admin = client.admin();
  await admin.createTopic({ name: topic, partitionCount: 1, replicationFactor: 3 });
  const { leaderId } = (await admin.describeTopic(topic)).partitions[0]!;
  // The consumer is told of node 1.
  const near = IDS.find((id) => id !== leaderId && id !== 1)!;
  const fetched = (id: number): Promise<number> =>
    metric(cluster.node(id), 'varve_broker_fetched_bytes_total');
  const before = await Promise.all(IDS.map(fetched));
  const producer = client.producer({ value: 'string' });
  const values = Array.from({ length: 10 }, (_, at) => `record ${at}`);
  for (const value of values.slice(0, 5)) await producer.send({ topic, value });
  const consumed = consume(rackOf(near), topic, values.length);
  consumed.catch(() => {});
  await until(
    'the replica in the rack has served',
    async () => (await fetched(near)) > before[near - 1]!,
  );
  strictEqual(await fetched(leaderId), before[leaderId - 1], 'the leader has served nothing');
  await cluster.node(near).kill();
  for (const value of values.slice(5)) await producer.send({ topic, value });
  if (comesBack) await cluster.bringBack(near, client);
  strictEqual(await within(consumed, 'the consumer'), `${values.join('\n')}\n`);
  if (!comesBack) await cluster.bringBack(near, client);
}

/** Kafka's own tools and consumers at three nodes. */
export const clusterSuite: Suite<Prepared> = {
  name: 'Kafka tools at a cluster',
  prepare,
  checks: {
    'kafka-configs changes settings of running brokers': async ({ tools }) => {
      const configs = (...args: string[]) =>
        tools.run('kafka-configs', '--entity-type', 'brokers', ...args);
      await configs('--entity-default', '--alter', '--add-config', 'log.retention.ms=86400001');
      const rate = 'leader.replication.throttled.rate=900000000';
      await configs('--entity-name', '2', '--alter', '--add-config', rate);
      const described = await configs('--describe');
      match(described, /DYNAMIC_DEFAULT_BROKER_CONFIG:log.retention.ms=86400001/);
      match(described, new RegExp(`DYNAMIC_BROKER_CONFIG:${rate}`));
    },
    'kafka-reassign-partitions moves a partition with a throttle': async ({
      cluster,
      client,
      tools,
    }) => {
      const admin = client.admin();
      await admin.createTopic({ name: 'moves', partitionCount: 1, replicationFactor: 2 });
      const replicas = async (): Promise<readonly number[]> =>
        (await admin.describeTopic('moves')).partitions[0]!.replicaIds;
      const before = await replicas();
      const added = [1, 2, 3].find((id) => !before.includes(id))!;
      const target = [added, before[0]!];
      const file = `${cluster.folder.path}/moves.json`;
      const partitions = [{ topic: 'moves', partition: 0, replicas: target }];
      writeFileSync(file, JSON.stringify({ version: 1, partitions }));
      const plan = ['--reassignment-json-file', file];

      const throttled = ['--execute', '--throttle', '1000000', ...plan];
      const begun = await tools.run('kafka-reassign-partitions', ...throttled);
      match(begun, /Successfully started partition reassignment/);
      await until('the partition has moved', async () => `${await replicas()}` === `${target}`);
      // It also takes back the throttle.
      const verified = await tools.run('kafka-reassign-partitions', '--verify', ...plan);
      match(verified, /Reassignment of partition moves-0 is completed/);
      match(verified, /Clearing topic-level throttles on topic moves/);
    },

    'kafka-features shows the level of the metadata, raises it, and cannot lower it': async ({
      classPath,
    }) => {
      await using lone = ClusterProcesses.alone();
      const node = lone.node(1);
      node.kafkaAddress = '127.0.0.1:0';
      giveReleased(lone, 'clean');
      await node.start();
      const tools = new KafkaTools(classPath, node.kafkaAddress);
      const level = async (): Promise<string | undefined> => {
        const told = await tools.run('kafka-features', 'describe');
        return /varve\.metadata\.version\s.*FinalizedVersionLevel: (\d+)/.exec(told)?.[1];
      };
      const to = (name: string, ...more: readonly string[]): readonly string[] => [
        ...['--feature', name, ...more],
      ];
      strictEqual(await level(), `${LOWEST_LEVEL}`);
      await tools.run(
        'kafka-features',
        'upgrade',
        ...to(`${FEATURE}=${NEWEST_LEVEL}`, '--dry-run'),
      );
      strictEqual(await level(), `${LOWEST_LEVEL}`);
      await tools.run('kafka-features', 'upgrade', ...to(`${FEATURE}=${NEWEST_LEVEL}`));
      strictEqual(await level(), `${NEWEST_LEVEL}`);
      await rejects(
        tools.run('kafka-features', 'downgrade', ...to(`${FEATURE}=${LOWEST_LEVEL}`)),
        /cannot go back to a lower level/,
      );
      await rejects(
        tools.run('kafka-features', 'upgrade', '--release-version', '4.0'),
        /there is varve\.metadata\.version, whose levels are not those of a Kafka/,
      );
      strictEqual(await level(), `${NEWEST_LEVEL}`);
    },

    'the Java consumer reads from a replica in its rack, and from the leader when that dies': ({
      cluster,
      client,
      tools,
    }) =>
      readNearby(cluster, client, 'java-reads', (rack, topic, count) =>
        tools.run(
          'kafka-console-consumer',
          ...[
            ...['--topic', topic, '--partition', '0', '--offset', '0'],
            ...['--max-messages', `${count}`, '--command-property', `client.rack=${rack}`],
          ],
        ),
      ),

    // The old librdkafka of kcat waits five minutes for a replica that is down before it asks the
    // leader.
    'librdkafka reads from a replica in its rack, and goes on when that is back': async ({
      cluster,
      client,
    }) => {
      const { env = {} } = await kcat.prepare();
      const consume = (rack: string, topic: string, count: number): Promise<string> => {
        const what = ['-t', topic, '-p', '0', '-o', '0', '-c', `${count}`];
        const where = ['-b', cluster.node(1).kafkaAddress, '-X', `client.rack=${rack}`];
        return execute(env['KCAT']!, ['-C', ...what, ...where], { env });
      };
      await readNearby(cluster, client, 'librdkafka-reads', consume, true);
    },

    'librdkafka 2.0 resets an offset that is out of range at a follower': async ({
      cluster,
      client,
    }) => {
      const folder = `${import.meta.dirname}/../librdkafka-2.0`;
      const python = await pythonEnvironment('librdkafka-2.0', `${folder}/requirements.txt`);
      const [admin, topic] = [client.admin(), 'out-of-range'];
      await admin.createTopic({ name: topic, partitionCount: 1, replicationFactor: 3 });
      const producer = client.producer({ value: 'string' });
      for (const value of 'abcde') await producer.send({ topic, value });
      await admin.deleteRecords([{ topic, partition: 0, beforeOffset: 3 }]);
      const { leaderId } = (await admin.describeTopic(topic)).partitions[0]!;
      const near = IDS.find((id) => id !== leaderId)!;
      const place = [cluster.node(1).kafkaAddress, topic, `${near}`, rackOf(near)];
      for (const offset of ['0', '1000']) {
        const read = await execute(python, [`${folder}/out-of-range.py`, ...place, offset]);
        strictEqual(read.trim(), '[3, 4]', `after a seek to ${offset}`);
      }
    },

    ...groupChecks,
  },
};
