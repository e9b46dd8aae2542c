import { type Client, connect } from '../../../src/client/main.ts';
import { sleep } from '../../load/clock.ts';
import { type StateLoad, TOPIC } from './state-load.ts';

const RECORD_BYTES = 500_000;
const RECORDS_EACH = 6;
const WRITES_EACH = 2_500;

/** Many clients send their buffers at the same moment, as after an outage. Then a node is killed. */
export const bufferedClients: StateLoad = async ({ nodes, scaled }) => {
  const brokers = nodes.ids.map((id) => nodes.address(id));
  const clients: Client[] = [];
  while (clients.length < scaled(400)) clients.push(await connect({ brokers }));
  const producers = clients.map((client) => client.producer({ deliveryTimeoutMs: 600_000 }));
  const sendAll = (count: number, value: Uint8Array) =>
    Promise.all(
      producers.map((producer) =>
        producer.sendBatch(
          Array.from({ length: count }, (_, partition) => ({ topic: TOPIC, partition, value })),
        ),
      ),
    );
  await sendAll(RECORDS_EACH, new Uint8Array(1));
  const startMs = performance.now();
  const stored = sendAll(RECORDS_EACH, new Uint8Array(RECORD_BYTES));
  stored.catch(() => {});
  return async () => {
    await stored.finally(() => Promise.all(clients.map((client) => client.close())));
    const mb = (clients.length * RECORDS_EACH * RECORD_BYTES) / 1e6;
    return `${clients.length} clients have stored ${mb} MB in ${Math.round((performance.now() - startMs) / 1000)} s`;
  };
};

/** Many clients each begin thousands of small writes at once: half with ids, and half to a store. */
export const burstsOfAppends: StateLoad = async ({ nodes, client, scaled }) => {
  const configs = { 'deduplication.window.ms': '1d' };
  await client.admin().createTopic({ name: 'hooks', partitionCount: 1, configs });
  await client.admin().createEventStore('events');
  const brokers = nodes.ids.map((id) => nodes.address(id));
  const clients: Client[] = [];
  while (clients.length < scaled(100)) clients.push(await connect({ brokers }));
  const startMs = performance.now();
  const stored = Promise.all(
    clients.flatMap((each, at) => {
      const producer = each.producer({ key: 'string', deliveryTimeoutMs: 600_000 });
      const store = each.eventStore('events');
      const write = (key: string): Promise<unknown> =>
        at % 2 === 0
          ? producer.send({ topic: 'hooks', key, value: key, deduplicationId: key })
          : store.append(key, [key], { expected: 'none', timeoutMs: 300_000 });
      return Array.from({ length: WRITES_EACH }, (_, n) => write(`${at}-${n}`));
    }),
  );
  await Promise.race([stored, sleep(10_000)]);
  return async () => {
    const { length } = await stored.finally(() => Promise.all(clients.map((each) => each.close())));
    return `${clients.length} clients have stored ${length} writes in ${Math.round((performance.now() - startMs) / 1000)} s`;
  };
};
