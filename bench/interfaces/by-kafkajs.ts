import { Kafka, logLevel, type Producer, type ProducerConfig } from 'kafkajs';
import type { Item } from './inputs.ts';
import {
  inCalls,
  manyAtATime,
  oneAtATime,
  type Pass,
  runProgram,
  type Scene,
  type Works,
} from './work.ts';

/** Kafka's protocol. */
export const byKafkajs: Works<'varve-kafkajs'> = {
  async send(scene) {
    const producer = await producerOf(scene);
    return () => inCalls(scene.items, (some) => send(producer, scene, some));
  },
  'send-each': (scene) => sendSingly(scene, manyAtATime),
  'send-one': (scene) => sendSingly(scene, oneAtATime),
  async transaction(scene) {
    const producer = await producerOf(scene, { transactionalId: scene.topic, idempotent: true });
    return () =>
      oneAtATime(scene.items, async (item) => {
        const transaction = await producer.transaction();
        await send(transaction, scene, [item]);
        await transaction.commit();
      });
  },
  consume: (scene) => async (groupId) => {
    // A disconnect waits for the fetch that is under way.
    const consumer = kafkaOf(scene).consumer({ groupId, maxWaitTimeInMs: 100 });
    await consumer.connect();
    await consumer.subscribe({ topic: scene.topic, fromBeginning: true });
    const { promise, resolve } = Promise.withResolvers<void>();
    let count = 0;
    await consumer.run({
      async eachBatch({ batch }) {
        count += batch.messages.length;
        if (count >= scene.items.length) resolve();
      },
    });
    await promise;
    await consumer.disconnect();
    return count;
  },
  start:
    ({ kafka, topic, items }) =>
    () =>
      runProgram(`
        import { Kafka, Partitioners } from 'kafkajs';
        const producer = new Kafka({ brokers: ['${kafka}'] })
          .producer({ createPartitioner: Partitioners.DefaultPartitioner });
        await producer.connect();
        await producer.send({ topic: '${topic}', messages: [{ value: ${JSON.stringify(`${items[0]!.value}`)} }] });
        process.exit();`),
};

const kafkaOf = ({ kafka }: Scene): Kafka =>
  new Kafka({ brokers: [kafka], logLevel: logLevel.NOTHING });

async function producerOf(scene: Scene, config: ProducerConfig = {}): Promise<Producer> {
  const producer = kafkaOf(scene).producer(config);
  await producer.connect();
  return producer;
}

const send = (sender: Pick<Producer, 'send'>, { topic }: Scene, items: readonly Item[]) =>
  sender.send({ topic, messages: items.map(({ key, value }) => ({ key, value })) });

async function sendSingly(scene: Scene, each: typeof oneAtATime): Promise<Pass> {
  const producer = await producerOf(scene);
  return () => each(scene.items, (item) => send(producer, scene, [item]));
}
