import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { isMoving, listPartitions } from '../../src/client/admin/partitions.ts';
import { type Admin, type Client, connect } from '../../src/client/main.ts';
import { sleep } from '../load/clock.ts';
import { Saturation } from '../load/saturation.ts';
import { ValuePool } from '../load/value-pool.ts';
import { ClusterNodes } from './nodes.ts';
import { TimedProducer } from './timed-producer.ts';
import { loopback } from './wires.ts';

const STEADY = 'steady';
/** Partitions of each topic. The first has the old records. */
const TOPICS = { old: 12, [STEADY]: 6, small: 3, single: 1 };
const RECORD_BYTES = 16 * 1024;
const DELAY_MS = 20_000;
const USUAL_MS = 8_000;
const LIMIT_MS = 300_000;

/**
 * Under load, with balancing on and without a command: replaces all three disks in turn, grows the
 * cluster to six nodes, and kills one for good. Returns the exit code.
 */
export async function runRepair(folder: string, gib: number): Promise<number> {
  const settings = ['cluster.repair=balance', `cluster.repair.delay.ms=${DELAY_MS}`];
  const nodes = new ClusterNodes(folder, [1, 2, 3, 4, 5, 6], loopback, {
    settings,
    voterIds: [1, 2, 3],
  });
  try {
    await Promise.all([1, 2, 3].map((id) => nodes.start(id)));
    await using client = await connect({ brokers: nodes.ids.map((id) => nodes.address(id)) });
    return await play(nodes, client, folder, gib);
  } finally {
    await nodes.close();
  }
}

async function play(
  nodes: ClusterNodes,
  client: Client,
  folder: string,
  gib: number,
): Promise<number> {
  const admin = client.admin();
  for (const [name, partitionCount] of Object.entries(TOPICS))
    await admin.createTopic({ name, partitionCount });
  const oldCount = Math.ceil((gib * 1024 ** 3) / RECORD_BYTES);
  await fill(client, oldCount);
  const load = countedLoad(client);
  const steady = new TimedProducer(client, STEADY, TOPICS[STEADY]);
  const phase = async (name: string, work: () => Promise<unknown>): Promise<number> => {
    const beganMs = performance.now();
    const { p50, p99 } = await steady.during(work());
    const seconds = (performance.now() - beganMs) / 1000;
    console.log(
      `${name}: ${seconds.toFixed(1)} s; p50 ${p50!.toFixed(1)} ms, p99 ${p99!.toFixed(1)} ms`,
    );
    return p50!;
  };
  await steady.during(sleep(USUAL_MS));
  const usual = await phase('at rest', () => sleep(USUAL_MS));
  for (const id of [1, 2, 3])
    await phase(`node ${id} returns empty, and is refilled`, async () => {
      await nodes.end(id, 'SIGKILL');
      rmSync(join(folder, `node-${id}`), { recursive: true });
      await nodes.start(id);
      await until('the refill', () => isWhole(admin, 3));
    });

  const held = await replicasOf(admin);
  const before = held.size;
  await steady.during(Promise.all([4, 5, 6].map((id) => nodes.start(id))));
  const growing = await phase('three more nodes get their share', () =>
    until('the growth', async () => {
      for (const each of await replicasOf(admin)) held.add(each);
      return (await isWhole(admin, 6)) && (await admin.checkHealth()).problems.length === 0;
    }),
  );
  // Each new node must get a sixth of all replicas.
  const fewest = Math.floor(before / 2);
  console.log(
    `  ${held.size - before} copies, ${((held.size - before) / fewest).toFixed(2)} times the fewest (aim: 1.35); p50 ${(growing / usual).toFixed(2)} times the usual (aim: 2)`,
  );

  await phase(`node 2 dies, and is replaced after ${DELAY_MS / 1000} s`, async () => {
    await nodes.end(2, 'SIGKILL');
    await until(
      'the rebuild',
      async () => (await isWhole(admin, 5)) && (await liveVoters(admin)) === 3,
    );
  });
  const { sent, failed } = await load.stop();
  const lost =
    oldCount + sent - (await countRecords(client, 'old')) - (await countRecords(client, 'small'));
  console.log(
    `${oldCount + sent} records were acknowledged, ${lost} are missing; ${failed} sends failed`,
  );
  return lost === 0 && failed === 0 ? 0 : 1;
}

async function fill(client: Client, records: number): Promise<void> {
  const [values, producer] = [new ValuePool(RECORD_BYTES, 4_096), client.producer()];
  let count = 0;
  const send = () =>
    producer.send({ topic: 'old', partition: count++ % TOPICS.old, value: values.next() });
  await new Saturation(send, 1_024).runThrough(records);
}

function countedLoad(client: Client) {
  const producer = client.producer({ value: 'string' });
  const sends: Promise<boolean>[] = [];
  const timer = setInterval(() => {
    const record = {
      topic: 'small',
      partition: sends.length % TOPICS.small,
      value: `${sends.length}`,
    };
    sends.push(producer.send(record).then(Boolean, () => false));
  }, 20);
  return {
    async stop() {
      clearInterval(timer);
      const sent = (await Promise.all(sends)).filter(Boolean).length;
      return { sent, failed: sends.length - sent };
    },
  };
}

async function countRecords(client: Client, topic: string): Promise<number> {
  let count = 0;
  for await (const _ of client.consumer({ topics: [topic], from: 'earliest', until: 'end' }))
    count++;
  return count;
}

const replicasOf = async (admin: Admin): Promise<Set<string>> =>
  new Set(
    (await listPartitions(admin, {})).flatMap(({ topic, partition, replicaIds }) =>
      replicaIds.map((id) => `${topic} ${partition} ${id}`),
    ),
  );

/** Whether nothing moves, all is in sync, and so many nodes hold replicas. */
async function isWhole(admin: Admin, nodeCount: number): Promise<boolean> {
  const partitions = await listPartitions(admin, {});
  const holders = new Set(partitions.flatMap(({ replicaIds }) => replicaIds));
  return (
    holders.size === nodeCount &&
    partitions.every((each) => !isMoving(each) && each.isrIds.length === 3)
  );
}

const liveVoters = async (admin: Admin): Promise<number> =>
  (await admin.describeQuorum()).members.filter(({ role, heardOf }) => role === 'voter' && heardOf)
    .length;

async function until(what: string, isDone: () => Promise<boolean>): Promise<void> {
  for (const endMs = performance.now() + LIMIT_MS; !(await isDone()); await sleep(250))
    if (performance.now() > endMs) throw new Error(`${what} does not end`);
}
