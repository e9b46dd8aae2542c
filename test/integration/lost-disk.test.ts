import { rmSync } from 'node:fs';
import { expect, test } from 'vitest';
import { connect } from '../../src/client/main.ts';
import { ClusterProcesses, until } from '../support/cluster-processes.ts';

const RECORDS = 500;

async function readAll(client, topic) {
  const values = [];
  const options = { topics: [topic], from: 'earliest', until: 'end', value: 'string' };
  for await (const { value } of client.consumer(options)) values.push(value);
  return values.toSorted();
}

test('a node whose data directory is lost begins again with an empty one', async () => {
  await using cluster = await ClusterProcesses.started();
  const client = await cluster.connect();
  const admin = client.admin();
  await admin.createTopics([{ name: 't', partitionCount: 4 }]);
  const producer = client.producer({ value: 'string' });
  const values = Array.from({ length: RECORDS }, (_, n) => `${n}`.padStart(4, '0'));
  await Promise.all(values.map((value) => producer.send({ topic: 't', value })));

  // The leader of the metadata loses most.
  const { leaderId: lost } = await admin.describeQuorum();
  const [other, third] = [1, 2, 3].filter((id) => id !== lost);
  expect(await cluster.try(other, 'broker', 'replace', `${lost}`)).toMatchObject({
    code: 4,
    stderr: expect.stringContaining(`node ${lost} runs with data directory`),
  });
  await cluster.node(lost).kill();
  rmSync(cluster.dataDir(lost), { recursive: true });
  await until('it is out of service', async () => {
    const { fencedBrokers, controllerId } = await admin.describeCluster();
    return controllerId !== lost && fencedBrokers.some(({ nodeId }) => nodeId === lost);
  });

  // Without the command it is not let in, and its log names it.
  const started = cluster.start(lost);
  await until('it says what helps', () =>
    cluster.node(lost).log.includes(`varve broker replace ${lost}`),
  );
  expect(await cluster.ask(other, 'broker', 'replace', `${lost}`)).toBe(
    `node ${lost} can be started with an empty data directory now\n`,
  );
  await started;

  const voters = async () => {
    const { members } = await admin.describeQuorum();
    return members.filter(({ role }) => role === 'voter').map(({ nodeId }) => nodeId);
  };
  expect((await voters()).toSorted()).toEqual([1, 2, 3]);
  await until('all its replicas are in sync', async () => {
    const { partitions } = await admin.describeTopic('t');
    return partitions.every(({ isrIds }) => isrIds.length === 3);
  });
  await producer.close();

  // It has everything, and its vote counts.
  await cluster.node(third).kill();
  await admin.createTopic({ name: 'after', partitionCount: 1 });
  await cluster.ask(other, 'quorum', 'transfer', `${lost}`);
  await until('it leads a partition', async () => {
    const { partitions } = await admin.describeTopic('t');
    return partitions.some(({ leaderId }) => leaderId === lost);
  });
  expect(await readAll(client, 't')).toEqual(values);
  await client.close();
});

test('the replacement of a node that has just fallen silent waits for its fence', async () => {
  await using cluster = await ClusterProcesses.prepared(
    [1, 2, 3],
    '--set',
    'broker.session.timeout.ms=3000',
  );
  await cluster.start(1, 2, 3);
  await cluster.ask(1, 'quorum', 'transfer', '1');
  await using client = await connect({ brokers: [cluster.node(1).address] });
  cluster.signal(3, 'SIGSTOP');
  await client.admin().replaceBroker(3);
  const { members } = await client.admin().describeQuorum();
  expect(members.map(({ nodeId }) => nodeId).toSorted()).toEqual([1, 2]);
});
