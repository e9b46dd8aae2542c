import { connect, json } from '../../src/client/main.ts';
import type { BacklogClient, HandlersJob } from './job.ts';
import { backlogOf } from './workloads.ts';

const formats = { key: 'string', value: json<{ id: number }>() } as const;
const RESULTS = 'results';

/** Varve's client with its defaults. */
export const client: BacklogClient = {
  async fill(job) {
    const { topic, work, partitions: partitionCount } = job;
    await using varve = await connect({ brokers: [job.server] });
    const configs = work === 'replay' ? { 'key.index': 'events', 'allowed.writes': 'all' } : {};
    for (const name of work === 'pipeline' ? [topic, RESULTS] : [topic])
      await varve.admin().createTopic({ name, partitionCount, configs });
    if (work === 'replay') {
      // Each append is a batch of its own.
      const store = varve.eventStore(topic, { value: 'string' });
      const events = [...backlogOf(job)].flat().values();
      const write = async (): Promise<void> => {
        for (const { key, value } of events) await store.append(key, [value], { expected: 'none' });
      };
      await Promise.all(Array.from({ length: 256 }, write));
      return;
    }
    const producer = varve.producer();
    for (const records of backlogOf(job))
      await producer.sendBatch(records.map((record) => ({ topic, ...record })));
  },

  async consume({ server, topic, work, concurrency, order }, handle) {
    const varve = await connect({ brokers: [server] });
    const member = { group: crypto.randomUUID(), topics: [topic], ...formats };
    if (work !== 'pipeline')
      return await varve
        .consumer(member)
        .run({ concurrency, order }, ({ value }) => handle(value!.id));
    await varve.pipeline({ ...member, concurrency, order }, async ({ key, value }, out) => {
      await handle(value!.id);
      out.send({ topic: RESULTS, key, value });
    });
  },
};

/** Returns a function that reads the whole topic, and checks the sum of its ids. */
export async function openReader({
  server,
  topic,
  work,
  records,
}: HandlersJob): Promise<() => Promise<void>> {
  const varve = await connect({ brokers: [server] });
  const replay = async (): Promise<number> => {
    await using events = varve.replay(topic, formats);
    let [count, sum] = [0, 0];
    for await (const { value } of events) {
      sum += value!.id;
      if (++count === records) break;
    }
    return sum;
  };
  const project = async (): Promise<number> => {
    await using projection = varve.projection(topic, {
      ...formats,
      initial: 0,
      apply: (sum, { value }) => sum + value!.id,
    });
    await projection.caughtUp;
    return projection.state;
  };
  return async () => {
    const sum = await (work === 'replay' ? replay() : project());
    if (sum !== (records * (records - 1)) / 2)
      throw new Error(`the ${work} has lost or repeated records`);
  };
}
