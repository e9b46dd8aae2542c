import { deepStrictEqual, strictEqual } from 'node:assert/strict';
import { connect } from 'varve/client';

strictEqual(process.platform, 'win32');

const topic = 'orders';
const orders = Array.from({ length: 1_000 }, (_, at) => `order ${at}`);

export async function sendOrders(address) {
  const client = await connect({ brokers: [address] });
  await client.admin().createTopic({ name: topic, partitionCount: 1 });
  const producer = client.producer({ value: 'string' });
  await Promise.all(orders.map((value) => producer.send({ topic, value })));
  await client.close();
}

export async function checkOrders(address) {
  const client = await connect({ brokers: [address] });
  const options = { topics: [topic], from: 'earliest', until: 'end', value: 'string' };
  const values = await Array.fromAsync(client.consumer(options), ({ value }) => value);
  await client.close();
  deepStrictEqual(values, orders);
}
