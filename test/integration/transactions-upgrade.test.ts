import { expect, test } from 'vitest';
import { producerId } from '../../src/base/model/ids.ts';
import type { Client } from '../../src/client/main.ts';
import { until } from '../support/cluster-processes.ts';
import { KafkaCaller, produceRequest } from '../support/kafka-caller.ts';
import { transactionalBatch } from '../unit/core/broker/transactions/transaction-world.ts';
import { FrozenData, finishUpgrade } from './frozen-data.ts';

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
  using fixture = new FrozenData('unknown-transaction-v4');
  await using cluster = await fixture.nodes('cluster');
  await cluster.start(...IDS);
  await using client = await cluster.connect();
  const admin = client.admin();
  await using plain = client.producer({ value: 'string' });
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
  await plain.send({ topic: 't', value: 'updated' });
  expect(await committed(client)).toEqual(['before', 'unknown', 'updated']);
  expect(await sendUnknown(1)).toBe(48);
  await using producer = client.producer({ transactionalId: 'billing', value: 'string' });
  await producer.transaction((tx) => tx.send({ topic: 't', value: 'committed' }));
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

  await finishUpgrade(client);
  await cluster.stop();
  await cluster.start(...IDS);
  for (const first of IDS) {
    const replicaIds = [first, ...IDS.filter((id) => id !== first)];
    await admin.reassignPartitions({ partitions: [{ ...place, replicaIds }] });
    await until(`node ${first} leads`, async () => {
      await admin.electLeaders([place]);
      return (await leaderId()) === first;
    });
    expect(await committed(client)).toEqual(['before', 'unknown', 'updated', 'committed', 'after']);
  }
});
