import assert from 'node:assert/strict';
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { test } from 'node:test';
import { startBroker } from 'varve/testing';
import { shopServer } from './server.ts';
import { openShop } from './shop.ts';

test('two shops sell no more than the stock, and a third finds the sales', async (t) => {
  const broker = await startBroker();
  t.after(() => broker.close());
  const open = async () => openShop(await broker.connect());
  const shops = [await open(), await open()];
  await shops[0].deliver('tea', 5, 'delivery');

  const orders = Array.from({ length: 20 }, (_, n) => shops[n % 2].sell('tea', 1, `order-${n}`));
  const outcomes = await Promise.allSettled(orders);

  assert.equal(outcomes.filter(({ status }) => status === 'fulfilled').length, 5);
  assert.deepEqual((await open()).sales(), { tea: 5 });
});

test('a repeated request counts once', async (t) => {
  const broker = await startBroker();
  t.after(() => broker.close());
  const server = shopServer(await openShop(await broker.connect())).listen(0, '127.0.0.1');
  t.after(() => server.close());
  await once(server, 'listening');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const post = async (path: string) => (await fetch(url + path, { method: 'POST' })).status;

  assert.equal(await post('/deliver?product=tea&count=3&id=a'), 200);
  assert.equal(await post('/sell?product=tea&count=2&id=b'), 200);
  assert.equal(await post('/sell?product=tea&count=2&id=b'), 200);
  assert.equal(await post('/sell?product=tea&count=2&id=c'), 409);
  assert.equal(await post('/sell?product=tea&count=-1&id=d'), 400);
  assert.deepEqual(await (await fetch(`${url}/sales`)).json(), { tea: 2 });
});
