import assert from 'node:assert/strict';
import { after, type TestContext, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { startBroker } from 'varve/testing';
import { DAY, openBilling } from './billing.ts';
import { openDatabase } from './database.ts';
import { startReceiver } from './receiver.ts';
import { setEndpoint } from './webhooks.ts';

const LIMIT = { timeout: 60_000 };
const database = await openDatabase();
after(() => database.close());

/** Starts the service with tenants whose servers respond with these statuses. */
async function start(t: TestContext, statuses: Record<string, number>) {
  const broker = await startBroker();
  const client = await broker.connect();
  const billing = await openBilling(client, database);
  const stopping = new AbortController();
  const working = billing.work(stopping.signal);
  t.after(async () => {
    stopping.abort();
    await working;
    await broker.close();
    await database.query('TRUNCATE tenants, invoices, outbox');
    await database.query('UPDATE outbox_lease SET until = now()');
  });
  const received: string[] = [];
  for (const tenant of Object.keys(statuses)) {
    const endpoint = await startReceiver(({ invoice, state }) => {
      if (statuses[tenant] === 200) received.push(`${tenant} ${invoice} ${state}`);
      return statuses[tenant];
    });
    await setEndpoint(database, tenant, endpoint);
  }
  const until = async (isTrue: () => boolean | Promise<boolean>) => {
    while (!(await isTrue())) await sleep(10, undefined, { signal: t.signal });
  };
  /** Follows the work through the service, until nothing is left. */
  const settle = async () => {
    await broker.caughtUp('bookkeepers');
    await until(async () => (await database.query('SELECT 1 FROM outbox')).rows.length === 0);
    await Promise.all([broker.caughtUp('planners'), broker.caughtUp('senders')]);
  };
  return { broker, admin: client.admin(), billing, received, until, settle };
}

test('an unpaid invoice gets a reminder after three days', LIMIT, async (t) => {
  const { broker, billing, received, settle } = await start(t, { acme: 200 });
  await billing.createInvoice('acme', '1');
  await billing.createInvoice('acme', '2');
  await billing.receivePayment('acme', '1', 'p-1');
  await settle();

  await broker.skip(2 * DAY);
  await settle();
  assert.deepEqual(received.splice(0), ['acme 1 open', 'acme 2 open', 'acme 1 paid']);

  await broker.skip(DAY);
  await settle();
  assert.deepEqual(received, ['acme 2 overdue']);
});

test('a payment that arrives twice is stored once', LIMIT, async (t) => {
  const { billing } = await start(t, { acme: 200 });
  await billing.createInvoice('acme', '1');
  const both = await Promise.all([1, 2].map(() => billing.receivePayment('acme', '1', 'p-1')));
  assert.deepEqual(both, [{ duplicate: false }, { duplicate: true }]);
});

test('a tenant that is down holds up no other, and loses nothing', LIMIT, async (t) => {
  const statuses = { down: 503, gone: 410, up: 200 };
  const { admin, billing, received, until } = await start(t, statuses);
  for (const tenant of Object.keys(statuses))
    for (const invoice of ['1', '2']) await billing.createInvoice(tenant, invoice);

  await until(() => received.length === 2);
  statuses.down = 200;
  await until(() => received.length === 4);
  await until(async () => (await admin.describeQueue('senders')).dead === 2);
  statuses.gone = 200;
  await admin.redrive('senders');
  await until(() => received.length === 6);

  const expected = ['up', 'down', 'gone'].flatMap((each) => [`${each} 1 open`, `${each} 2 open`]);
  assert.deepEqual(received, expected);
});
