import { deepStrictEqual, strictEqual } from 'node:assert/strict';
import { Kafka, logLevel, Partitioners } from 'kafkajs';
import { connect, type PartitionerName } from '../../../src/client/main.ts';
import { startBroker } from '../../../src/testing/main.ts';
import type { Suite } from '../check.ts';
import { execute } from '../command.ts';
import { kcat } from './kcat.ts';

/** Of every length up to some words, with bytes above 127. */
const KEYS = Array.from(
  { length: 2_000 },
  (_, at) => `${at}${'é-key'.repeat(9).slice(0, at % 41)}`,
);

async function prepare() {
  const { env } = await kcat.prepare();
  const broker = await startBroker({ kafka: '127.0.0.1:0' });

  /** The other client and ours write each key once, to the topic of that name. */
  async function expectSame(partitioner: PartitionerName, send: () => Promise<unknown>) {
    await using client = await connect({ brokers: [broker.address] });
    await client.admin().createTopic({ name: partitioner, partitionCount: 13 });
    await send();
    const theirs = new Map<string | null, number>();
    const all = { topics: [partitioner], from: 'earliest', until: 'end', key: 'string' } as const;
    for await (const { key, partition } of client.consumer(all)) theirs.set(key, partition);
    strictEqual(theirs.size, KEYS.length);
    const producer = client.producer({ key: 'string', partitioner });
    const ours = await producer.sendBatch(
      KEYS.map((key) => ({ topic: partitioner, key, value: 'x' })),
    );
    deepStrictEqual(
      ours.map(({ partition }) => partition),
      KEYS.map((key) => theirs.get(key)),
    );
  }

  const { kafkaAddress } = broker;
  return {
    env,
    kafkaAddress,
    expectSame,
    [Symbol.asyncDispose]: () => broker[Symbol.asyncDispose](),
  };
}

/** The named partitioners put each key where the client of that name does. */
export const partitionerSuite: Suite<Awaited<ReturnType<typeof prepare>>> = {
  name: 'partitioners',
  prepare,
  checks: {
    "librdkafka's default": ({ env, kafkaAddress, expectSame }) =>
      expectSame('librdkafka', () =>
        execute(env!['KCAT']!, ['-b', kafkaAddress, '-P', '-t', 'librdkafka', '-K:'], {
          env,
          input: KEYS.map((key) => `${key}:x\n`).join(''),
        }),
      ),
    "kafkajs's LegacyPartitioner": ({ kafkaAddress, expectSame }) =>
      expectSame('kafkajs-legacy', async () => {
        const kafka = new Kafka({ brokers: [kafkaAddress], logLevel: logLevel.NOTHING });
        const producer = kafka.producer({ createPartitioner: Partitioners.LegacyPartitioner });
        await producer.connect();
        const messages = KEYS.map((key) => ({ key, value: 'x' }));
        await producer.send({ topic: 'kafkajs-legacy', messages });
        await producer.disconnect();
      }),
  },
};
