import { deepStrictEqual } from 'node:assert';
import type { Client } from '../../src/client/main.ts';
import { ClusterProcesses, until } from './cluster-processes.ts';
import { valuesOf } from './every-feature.ts';
import { finished, LineOutput, varveWith } from './processes.ts';

const IMPORTED = ['deleted in Kafka', 'read in Kafka', 'unread'];
const REPAIR_DELAY = { name: 'cluster.repair.delay.ms', value: '7200000' };

/** A node whose Kafka listener plays Kafka, with records and a group in this topic. */
async function kafkaWith(topic: string, program?: string): Promise<ClusterProcesses> {
  const kafka = ClusterProcesses.alone();
  Object.assign(kafka.node(1), { kafkaAddress: '127.0.0.1:0', program });
  await kafka.start(1);
  await using client = await kafka.connect();
  const admin = client.admin();
  const place = { topic, partition: 0 };
  await admin.createTopic({ name: topic, partitionCount: 1 });
  await client.producer().sendBatch(IMPORTED.map((value) => ({ topic, value })));
  await admin.deleteRecords([{ ...place, beforeOffset: 1 }]);
  await admin.resetGroupOffsets(`${topic}-readers`, [{ ...place, to: { offset: 2 } }]);
  return kafka;
}

const importOf = (topic: string, kafka: ClusterProcesses, address: string): string[] => [
  ...['kafka', 'import', topic],
  ...['--bootstrap-server', kafka.node(1).kafkaAddress, '--brokers', address],
];

/** Leaves a topic that the command of `program` has imported from Kafka. */
export async function useLevel8(address: string, program?: string): Promise<void> {
  await using kafka = await kafkaWith('imported', program);
  const args = [...importOf('imported', kafka, address), '--finish', '--yes'];
  const { code, stderr } = await finished(varveWith({}, args, program));
  deepStrictEqual(code, 0, stderr);
}

/** Checks what `useLevel8` has left, and changes nothing. */
export async function checkLevel8(client: Client): Promise<void> {
  const admin = client.admin();
  const { partitions } = await admin.describeGroup('imported-readers');
  deepStrictEqual(
    {
      values: await valuesOf(client, 'imported'),
      offsets: partitions.filter(({ offset }) => offset >= 0).map(({ offset }) => offset),
    },
    { values: IMPORTED.slice(1), offsets: [2] },
  );
}

/** Leaves what only the nodes store: a pin, a setting of the repair, and an unfinished import. */
export async function useLevel8Nodes(
  client: Client,
  address: string,
  program?: string,
): Promise<void> {
  const admin = client.admin();
  const { replicaIds } = (await admin.describeTopic('imported')).partitions[0]!;
  await admin.reassignPartitions({ partitions: [{ topic: 'imported', partition: 0, replicaIds }] });
  await admin.alterBrokerConfigs({ set: { [REPAIR_DELAY.name]: REPAIR_DELAY.value } });
  await using kafka = await kafkaWith('importing', program);
  const child = varveWith({}, importOf('importing', kafka, address), program);
  const [ended, told] = [finished(child), new LineOutput(child.stderr!)];
  await until('it has caught up', () => told.text.includes('has caught up')).finally(() =>
    child.kill(),
  );
  await ended;
}

/** Checks what `useLevel8Nodes` has left, and changes nothing. */
export async function checkLevel8Nodes(client: Client): Promise<void> {
  const admin = client.admin();
  const [imported, importing] = await admin.describeTopics(['imported', 'importing']);
  const { entries } = await admin.describeBrokerConfigs();
  deepStrictEqual(
    {
      isPinned: imported!.partitions[0]!.isPinned,
      ends: imported!.restore?.origins.at(-1)?.ends,
      isRunning: [imported!.restore?.isRunning, importing!.restore?.isRunning],
      delay: entries.find(({ name }) => name === REPAIR_DELAY.name)?.value,
    },
    { isPinned: true, ends: [3], isRunning: [false, true], delay: REPAIR_DELAY.value },
  );
}
