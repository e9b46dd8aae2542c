import { afterEach, beforeEach, expect, test } from 'vitest';
import { NEWEST_LEVEL } from '../../src/model/features.ts';
import { ClusterProcesses, until } from '../support/cluster-processes.ts';
import { releasedProgram } from '../support/released-program.ts';

let cluster;
let released;
beforeEach(async () => {
  cluster = await ClusterProcesses.prepared();
  released = releasedProgram(cluster.folder.path);
  for (const node of cluster.nodes.values()) node.program = released;
  await cluster.start(1, 2, 3);
});
afterEach(() => cluster[Symbol.asyncDispose]());

const values = async (client, topic) => {
  const found = [];
  const from = { from: 'earliest', until: 'end', value: 'string' };
  for await (const { value } of client.consumer({ topics: [topic], ...from })) found.push(value);
  return found.toSorted();
};

test('nodes are updated one after the other while the cluster is used, then the cluster is', async () => {
  const client = await cluster.connect();
  const admin = client.admin();
  const producer = client.producer({ value: 'string' });
  await admin.createTopic({ name: 'old', partitionCount: 3 });
  const sent = [];
  const send = async () => {
    for (let partition = 0; partition < 3; partition++) {
      const value = `${sent.length}`;
      await producer.send({ topic: 'old', partition, value });
      sent.push(value);
    }
  };
  await send();
  for (const [id, node] of cluster.nodes) {
    expect(await node.stop()).toBe(0);
    node.program = undefined;
    // While one of them is old, nothing may change for it.
    const refused = await cluster.try(id === 3 ? 1 : 3, 'cluster', 'upgrade');
    expect(refused.code).not.toBe(0);
    await cluster.start(id);
    await send();
    await admin.createTopic({ name: `between-${id}` });
  }
  await until('the last one is registered', async () => {
    const { code } = await cluster.try(1, 'cluster', 'upgrade', '--dry-run');
    return code === 0;
  });
  const work = async () => {
    const seen = [];
    await using worker = client.consumer({ group: 'g', topics: ['old'], value: 'string' });
    for await (const { value } of worker) {
      seen.push(value);
      if (seen.length === sent.length) break;
    }
    return seen.toSorted();
  };
  await expect(work()).rejects.toThrow('consumer groups need metadata.version 4');
  const before = await admin.describeTopics(['old']);
  expect(before[0].partitions.map(({ replicaIds }) => replicaIds.length)).toEqual([1, 1, 1]);
  expect(await cluster.ask(2, 'cluster', 'upgrade')).toBe(
    `the cluster is upgraded from metadata version 2 to ${NEWEST_LEVEL}\n`,
  );
  await admin.createTopic({ name: 'new' });
  const [made] = await admin.describeTopics(['new']);
  expect(made.partitions[0].replicaIds).toHaveLength(3);
  await send();
  await producer.send({ topic: 'new', value: 'three times' });
  expect(await values(client, 'old')).toEqual(sent.toSorted());
  expect(await values(client, 'new')).toEqual(['three times']);
  expect(await work()).toEqual(sent.toSorted());
  await client.close();
});
