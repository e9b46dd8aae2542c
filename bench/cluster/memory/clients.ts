import { type Client, connect } from '../../../src/client/main.ts';
import { type StateLoad, TOPIC } from './state-load.ts';

const RECORD_BYTES = 500_000;
const RECORDS_EACH = 6;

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
