import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ClientKafka } from '@nestjs/microservices';
import { firstValueFrom } from 'rxjs';
import { startBroker } from 'varve/testing';
import { kafkaOptions, startOrders } from './orders.ts';

test('the service takes events, and answers requests', { timeout: 120_000 }, async (t) => {
  const topics = { 'orders.placed': 3, 'orders.total': 3, 'orders.total.reply': 3 };
  const broker = await startBroker({ kafka: '127.0.0.1:0', topics });
  const brokers = [broker.kafkaAddress!];
  const app = await startOrders(brokers);
  const client = new ClientKafka(kafkaOptions(brokers, 'gateway'));
  t.after(() => Promise.all([client.close(), app.close()]).finally(() => broker.close()));
  client.subscribeToResponseOf('orders.total');
  await client.connect();

  for (const price of [5, 7])
    await firstValueFrom(client.emit('orders.placed', { customer: 'ann', price }));
  // NestJS adds `-server` to the name of the group.
  await broker.caughtUp('orders-server', { timeoutMs: 60_000 });

  assert.deepEqual(await firstValueFrom(client.send('orders.total', { customer: 'ann' })), {
    total: 12,
  });
});
