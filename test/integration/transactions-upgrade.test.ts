import { expect, test } from 'vitest';
import type { Client } from '../../src/client/main.ts';
import { producerId } from '../../src/model/ids.ts';
import { ClusterProcesses, LONG_SESSIONS, until } from '../support/cluster-processes.ts';
import { KafkaCaller, produceRequest } from '../support/kafka-caller.ts';
import { releasedClient, releasedProgram } from '../support/released-program.ts';
import { transactionalBatch } from '../unit/broker/transactions/transaction-world.ts';

const IDS = [1, 2, 3];
const place = { topic: 't', partition: 0 };

async function committed(client: Client): Promise<string[]> {
  const consumer = client.consumer({
    topics: ['t'],
    from: 'earliest',
    until: 'end',
    value: 'string',
    isolation: 'read_committed',
  });
  return (await Array.fromAsync(consumer)).map(({ value }) => value);
}

test('a transactional batch that a released node has stored stays visible on every replica, and holds nobody back', async () => {
  await using cluster = await ClusterProcesses.prepared(IDS, ...LONG_SESSIONS);
  const program = releasedProgram(cluster.folder.path, '3079f07');
  for (const node of cluster.nodes.values()) node.program = program;
  await cluster.start(...IDS);
  await using client = await cluster.connect();
  const admin = client.admin();
  await admin.createTopic({ name: 't', partitionCount: 1 });
  await using plain = client.producer({ value: 'string' });
  await plain.send({ topic: 't', value: 'before' });
  const leaderId = async () => (await admin.describeTopic('t')).partitions[0].leaderId;
  const sendUnknown = async (sequence: number): Promise<number> => {
    const caller = new KafkaCaller(cluster.node(await leaderId()).kafkaAddress);
    const batch = transactionalBatch(
      { producerId: producerId(999_999), producerEpoch: 0 },
      sequence,
      'unknown',
    );
    const response = await caller.ask('Produce', 9, produceRequest('t', 0, batch));
    caller.close();
    return response.responses[0].partitionResponses[0].errorCode;
  };
  expect(await sendUnknown(0)).toBe(0);

  await cluster.stop();
  for (const node of cluster.nodes.values()) node.program = undefined;
  await cluster.start(...IDS);
  await plain.send({ topic: 't', value: 'updated' });
  expect(await committed(client)).toEqual(['before', 'unknown', 'updated']);
  expect(await sendUnknown(1)).toBe(48);
  await using producer = client.producer({ transactionalId: 'billing', value: 'string' });
  const send = (value: string) =>
    producer.transaction(async (tx) => void (await tx.send({ topic: 't', value })));
  await expect(send('early')).rejects.toThrow('varve cluster upgrade');

  await cluster.ask(1, 'cluster', 'upgrade');
  await until('all nodes know of the upgrade', () =>
    send('committed').then(
      () => true,
      () => false,
    ),
  );
  const aborted = producer.transaction(async (tx) => {
    await tx.send({ topic: 't', value: 'aborted' });
    throw new Error('no');
  });
  await expect(aborted).rejects.toThrow('no');
  await plain.send({ topic: 't', value: 'after' });
  await until(
    'the markers are written',
    async () => (await admin.listOpenTransactions()).transactions.length === 0,
  );

  await cluster.stop();
  await cluster.start(...IDS);
  await using released = await releasedClient(cluster.folder.path).connect({
    brokers: [cluster.node(1).address],
  });
  for (const first of IDS) {
    const replicaIds = [first, ...IDS.filter((id) => id !== first)];
    await admin.reassignPartitions({ partitions: [{ ...place, replicaIds }] });
    await until(`node ${first} leads`, async () => {
      await admin.electLeaders([place]);
      return (await leaderId()) === first;
    });
    for (const reader of [client, released])
      expect(await committed(reader)).toEqual([
        'before',
        'unknown',
        'updated',
        'committed',
        'after',
      ]);
  }
});
