import { setTimeout as sleep } from 'node:timers/promises';
import type { Client } from '../../src/client/main.ts';
import { Saturation } from '../load/saturation.ts';
import { ValuePool } from '../load/value-pool.ts';
import { TimedProducer } from './timed-producer.ts';
import type { Figures, Measure } from './versions.ts';

const RECORD_BYTES = 10_000;
const COPY_RECORDS = 10_000;
const values = new ValuePool(RECORD_BYTES, 1_024);

/** The rates of one partition when its clients, or its replicas, are far away. */
export const distanceMeasures = (roundTripsMs: readonly number[]): [string, Measure][] =>
  (roundTripsMs.length > 0 ? roundTripsMs : [0, 30, 100]).flatMap((roundTripMs) => [
    [
      `clients at ${roundTripMs} ms`,
      { nodes: 1, far: { link: 'grpc', roundTripMs }, run: farClients },
    ],
    [
      `replicas at ${roundTripMs} ms`,
      { nodes: 3, far: { link: 'peer', roundTripMs }, run: farReplicas },
    ],
  ]);

function loadOf(client: Client, topic: string): Saturation {
  const producer = client.producer();
  return new Saturation(() => producer.send({ topic, value: values.next() }), 3_000);
}

const rateOf = ({ records, seconds }: { records: number; seconds: number }): number =>
  (records * RECORD_BYTES) / seconds / 1e6;

async function farClients(client: Client): Promise<Figures> {
  await client.admin().createTopic({ name: 'far', partitionCount: 1 });
  const produced = await loadOf(client, 'far').runFor(1.5, 2.5);
  // Both versions get enough to read.
  await loadOf(client, 'far').runThrough(Math.max(1, 5_000 - produced.records));
  const consumer = client.consumer({ topics: ['far'], from: 'earliest', until: 'end' });
  // The first 30 MB are the warm-up.
  let [records, fromMs] = [-3_000, 0];
  for await (const _ of consumer) if (++records === 0) fromMs = performance.now();
  const seconds = (performance.now() - fromMs) / 1_000;
  return { 'produce, MB/s': rateOf(produced), 'consume, MB/s': rateOf({ records, seconds }) };
}

/** The steady producer's records share their stream with the copy. */
async function farReplicas(client: Client): Promise<Figures> {
  const admin = client.admin();
  for (const [name, replicaIds] of [
    ['live', [1, 2, 3]],
    ['old', [1]],
  ] as const) {
    await admin.createTopic({ name, partitionCount: 1, replicationFactor: replicaIds.length });
    await move(client, name, replicaIds);
  }
  await admin.electLeaders();
  await loadOf(client, 'old').runThrough(COPY_RECORDS);
  const steady = new TimedProducer(client, 'live', 1);
  await steady.during(sleep(1_000));
  const copying = move(client, 'old', [1, 2]);
  const { p50 } = await steady.during(copying);
  const replicate = async (): Promise<number> =>
    rateOf(await loadOf(client, 'live').runFor(1.5, 2.5));
  const alone = await replicate();
  // One producer has only five requests in flight, which can limit it before replication does.
  const [first, second] = await Promise.all([replicate(), replicate()]);
  return {
    'replicate, MB/s': alone,
    'replicate with two producers, MB/s': first + second,
    'copy, MB/s': rateOf({ records: COPY_RECORDS, seconds: await copying }),
    "a producer's p50 during the copy, ms": p50!,
  };
}

/** Returns the seconds until these replicas are in sync. */
async function move(client: Client, topic: string, replicaIds: readonly number[]): Promise<number> {
  const admin = client.admin();
  await admin.reassignPartitions({ partitions: [{ topic, partition: 0, replicaIds }] });
  for (const fromMs = performance.now(); ; await sleep(50)) {
    const { isrIds } = (await admin.describeTopics([topic]))[0]!.partitions[0]!;
    if (`${isrIds.toSorted()}` === `${replicaIds}`) return (performance.now() - fromMs) / 1_000;
  }
}
