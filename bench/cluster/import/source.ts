import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { Kafka, logLevel, Partitioners } from 'kafkajs';
import { Compression } from '../../../src/base/codec/compression.ts';
import { BatchBuilder } from '../../../src/core/records/batch-builder.ts';
import { root } from '../../../test/support/examples.ts';
import { KafkaCaller, produceRequest } from '../../../test/support/kafka-caller.ts';

export const TOPIC = 'quakes';
export const PARTITIONS = 12;
/** Near the 16 KiB at which Java's producer closes a batch. */
const RECORDS_A_BATCH = 80;
const CONNECTIONS = 3;

/** A topic in Kafka. */
export interface Source {
  readonly address: string;
  /** As they are stored. */
  readonly bytes: number;
  readonly records: number;
}

const clientOf = (address: string): Kafka =>
  new Kafka({ brokers: [address], logLevel: logLevel.NOTHING, retry: { retries: 20 } });

/** A week of earthquakes as JSON, about 700 bytes each. */
function makeBatches(): Uint8Array[] {
  const file = `${root}node_modules/vega-datasets/data/earthquakes.json`;
  const quakes: { id: string }[] = JSON.parse(readFileSync(file, 'utf8')).features;
  return Array.from({ length: Math.floor(quakes.length / RECORDS_A_BATCH) }, (_, at) => {
    const builder = new BatchBuilder({ compression: Compression.lz4 });
    for (const quake of quakes.slice(at * RECORDS_A_BATCH, (at + 1) * RECORDS_A_BATCH))
      builder.append({
        key: Buffer.from(quake.id),
        value: Buffer.from(JSON.stringify(quake)),
        timestampMs: Date.now(),
      });
    return builder.build().slice();
  });
}

/** Repeats the same batches, as a producer would take longer to compress them than all the rest. */
export async function fill(address: string, leastBytes: number): Promise<Source> {
  const admin = clientOf(address).admin();
  await admin.createTopics({
    waitForLeaders: false,
    topics: [{ topic: TOPIC, numPartitions: PARTITIONS }],
  });
  await admin.disconnect();
  const batches = makeBatches();
  let [bytes, records, turn] = [0, 0, 0];
  const write = async (): Promise<void> => {
    const caller = new KafkaCaller(address);
    while (bytes < leastBytes) {
      const batch = batches[turn++ % batches.length]!;
      const partitionData = Array.from({ length: PARTITIONS }, (_, index) => ({
        index,
        records: [batch],
      }));
      const topicData = [{ name: TOPIC, partitionData }];
      const request = { ...produceRequest(TOPIC, 0, batch), topicData };
      // A new partition refuses records for a moment.
      const response = JSON.stringify(await caller.ask('Produce', 9, request));
      const stored = response.match(/"errorCode":0\b/g)?.length ?? 0;
      bytes += stored * batch.length;
      records += stored * RECORDS_A_BATCH;
    }
    caller.close();
  };
  await Promise.all(Array.from({ length: CONNECTIONS }, write));
  return { address, bytes, records };
}

/** Starts a light producer, and a group that reads its records. Returns what stops both. */
export async function startClients({ address }: Source): Promise<() => Promise<void>> {
  const kafka = clientOf(address);
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
  const consumer = kafka.consumer({ groupId: 'readers', maxWaitTimeInMs: 100 });
  await Promise.all([producer.connect(), consumer.connect()]);
  await consumer.subscribe({ topic: TOPIC });
  const hasRead = Promise.withResolvers<void>();
  await consumer.run({ eachMessage: async () => hasRead.resolve() });
  let isStopped = false;
  const sending = (async () => {
    for (; !isStopped; await sleep(20))
      await producer.send({ topic: TOPIC, messages: [{ value: 'a tremor' }] });
  })();
  await Promise.race([hasRead.promise, sending]);
  return async () => {
    isStopped = true;
    await sending;
    await Promise.all([producer.disconnect(), consumer.disconnect()]);
  };
}
