import { appendToAll, batchOfOne } from './raw-batches.ts';
import { PARTITIONS, type Scene, type StateLoad, TOPIC } from './state-load.ts';

const KEYS_PER_SEND = 20_000;
const BATCHES_PER_APPEND = 500;
const SAMPLES = 200;

/** Each record has a key of its own, in a topic with a key index. */
export const keyIndexes: StateLoad = async (scene) => {
  const { client, nodes } = scene;
  await configure(scene, { 'key.index': 'lookup' });
  const count = scene.scaled(20_000_000);
  await using producer = client.producer({ key: 'string' });
  for (let sent = 0; sent < count; sent += KEYS_PER_SEND)
    await producer.sendBatch(
      Array.from({ length: KEYS_PER_SEND }, (_, at) => ({
        topic: TOPIC,
        key: `${sent + at}`,
        value: 'x',
      })),
    );
  return async () => {
    await nodes.start(3);
    for (const key of samplesBelow(count)) {
      const found = await client.findByKey(TOPIC, `${key}`);
      if (found.length !== 1) throw new Error(`key ${key} has ${found.length} records`);
    }
    return `${SAMPLES} samples of ${count} keys were found`;
  };
};

/** Each tiny batch gets the index entries that 4 KiB of records get by default. */
export const segmentIndexes: StateLoad = async (scene) => {
  await configure(scene, { 'index.interval.bytes': '0' });
  const count = scene.scaled(32_000_000 / PARTITIONS);
  const firstMs = Date.now() - count;
  for (let sent = 0; sent < count; sent += BATCHES_PER_APPEND)
    await appendToAll(
      scene,
      Array.from({ length: BATCHES_PER_APPEND }, (_, at) => batchOfOne(firstMs + sent + at)),
    );
  return async () => {
    await scene.nodes.start(3);
    for (const at of samplesBelow(count)) {
      const timestampMs = firstMs + at;
      const topics = [{ topic: TOPIC, partition: at % PARTITIONS }];
      await using consumer = scene.client.consumer({ topics, from: { timestampMs }, until: 'end' });
      const { value } = await consumer[Symbol.asyncIterator]().next();
      if (value?.timestampMs !== timestampMs) throw new Error(`batch ${at} is not found`);
    }
    return `${SAMPLES} samples of ${count * PARTITIONS} batches were found by time`;
  };
};

async function configure({ client }: Scene, set: Record<string, string>): Promise<void> {
  const [result] = await client.admin().alterConfigs([{ name: TOPIC, set }], { force: true });
  if (result?.error) throw result.error;
}

const samplesBelow = (count: number): number[] =>
  Array.from({ length: SAMPLES }, (_, at) => Math.floor((at * count) / SAMPLES));
