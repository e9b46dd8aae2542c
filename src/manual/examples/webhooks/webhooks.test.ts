import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { startBroker } from 'varve/testing';
import { startReceiver } from './receiver.ts';
import { deliverWebhooks, openWebhooks } from './webhooks.ts';

test('a customer that is down holds up no other, and loses nothing', {
  timeout: 60_000,
}, async (t) => {
  const broker = await startBroker();
  t.after(() => broker.close());
  const client = await broker.connect();
  const until = async (isTrue: () => boolean | Promise<boolean>) => {
    while (!(await isTrue())) await sleep(10, undefined, { signal: t.signal });
  };
  const statuses = { down: 503, gone: 410, up: 200 };
  const received: string[] = [];
  const endpoints = new Map();
  const publish = await openWebhooks(client, 10);
  for (const customer of ['down', 'gone', 'up'] as const) {
    const endpoint = await startReceiver((event) => {
      if (statuses[customer] === 200) received.push(`${customer} ${event}`);
      return statuses[customer];
    });
    endpoints.set(customer, endpoint);
    for (const event of [1, 2]) await publish(customer, event);
  }
  const delivering = deliverWebhooks(client, endpoints);

  await until(() => received.length === 2);
  statuses.down = 200;
  await until(() => received.length === 4);
  await until(async () => (await client.admin().describeQueue('senders')).dead === 2);
  statuses.gone = 200;
  await client.admin().redrive('senders');
  await until(() => received.length === 6);

  assert.deepEqual(received, ['up 1', 'up 2', 'down 1', 'down 2', 'gone 1', 'gone 2']);
  await Promise.all([client.close(), delivering]);
});
