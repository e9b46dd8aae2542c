import { expect, test } from 'vitest';
import { BatchBuilder } from '../../../../../src/core/records/batch-builder.ts';
import { anotherClient, clientWorld } from '../../../../support/client-world.ts';
import { hostOf } from '../../../../support/server-cluster.ts';

const STRINGS = { key: 'string', value: 'string' } as const;
const KEYS = [...'abcdefghijkl'];
const RECORDS = KEYS.map((key) => ({ topic: 'u', key, value: 'v' }));

async function storedKeys(world) {
  const reading = { topics: ['u'], from: 'earliest', until: 'end', ...STRINGS };
  const records = await world.run(Array.fromAsync((await anotherClient(world)).consumer(reading)));
  return records.flatMap(({ key }) => key ?? []).sort();
}

test('a batch is not routed anew while a follower that may lead still has it', async () => {
  const world = await clientWorld({ nodes: 4 });
  const { run, pass, cluster, client } = world;
  const { servers } = cluster;
  const admin = (await anotherClient(world, { brokers: [`${hostOf(1)}:9095`] })).admin();
  await run(admin.createTopic({ name: 'u', replicationFactor: 3 }));
  await cluster.move('u', 0, 2, 3, 4);
  const producer = client.producer(STRINGS);
  await run(producer.send({ topic: 'u', value: 'first' }));
  await pass(3_000);
  // Node 3 leads next, without the batch. Node 4 has it, and leads after that.
  for (const id of [2, 4]) servers.wires.cut(hostOf(3), hostOf(id));
  const sent = producer.sendBatch(RECORDS);
  await pass(100);
  await run(admin.createPartitions([{ name: 'u', totalCount: 4 }]));
  servers.crash(2);
  const leaderId = async () => (await run(admin.describeTopic('u'))).partitions[0].leaderId;
  while ((await leaderId()) !== 3) await pass(200);
  await pass(2_500);
  servers.crash(3);
  await pass(12_000);
  servers.wires.mend();
  for (const id of [2, 3]) await cluster.startNode(id);
  await run(sent);
  await pass(10_000);
  expect(await storedKeys(world)).toEqual(KEYS);
});

test('the stored batch of a parked producer is not routed anew', async () => {
  const world = await clientWorld({ nodes: 1 });
  const { run, pass, cluster, client, wire, env } = world;
  const { servers } = cluster;
  const admin = (await anotherClient({ ...world, wire: servers.transport })).admin();
  await run(admin.createTopic({ name: 'u' }));
  const producer = client.producer(STRINGS);
  await run(producer.send({ topic: 'u', value: 'first' }));
  let requests = 0;
  wire.onProduce = () => (requests++ === 0 ? 'drop after' : 'drop before');
  const sent = producer.sendBatch(RECORDS);
  await pass(100);
  const partition = servers.node(1).server.broker.services.replicas.partition('u', 0);
  for (let id = 1e9; id < 1e9 + 12_000; id++) {
    const builder = new BatchBuilder({
      compression: 0,
      producer: { id, epoch: 0, baseSequence: 0 },
    });
    builder.append({ key: null, value: null, timestampMs: env.clock.wallMs() });
    expect(partition.append(builder.build(), 'client').ok).toBe(true);
    if (id % 1_000 === 0) await pass(10);
  }
  await pass(500);
  await servers.stop(1);
  await run(servers.start(1, { 'controller.quorum.voters': '', 'state.heap.bytes': '1500000' }));
  await pass(1_000);
  await run(admin.createPartitions([{ name: 'u', totalCount: 4 }]));
  await pass(500);
  wire.onProduce = () => 'answer';
  await run(sent);
  await servers.stop(1);
  await cluster.startNode(1);
  expect(await storedKeys(world)).toEqual(KEYS);
});
