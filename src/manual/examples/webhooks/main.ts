import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { connect } from 'varve/client';
import { openBilling } from './billing.ts';
import { openDatabase } from './database.ts';
import { startReceiver } from './receiver.ts';
import { serve } from './server.ts';
import { setEndpoint } from './webhooks.ts';

const { VARVE_BROKERS = '127.0.0.1:9095', DATABASE_URL, PORT = '3000' } = process.env;
const client = await connect({ brokers: VARVE_BROKERS.split(',') });
const database = await openDatabase(DATABASE_URL);
const billing = await openBilling(client, database);

// A tenant to try it with, whose server fails every other request.
let requests = 0;
const endpoint = await startReceiver(({ invoice, state }) => {
  const status = ++requests % 2 === 0 ? 200 : 503;
  console.log(`acme answers ${status} to "invoice ${invoice} is ${state}"`);
  return status;
});
await setEndpoint(database, 'acme', endpoint);
await billing.createInvoice('acme', '1');

const server = serve(billing).listen(Number(PORT), '127.0.0.1');
await once(server, 'listening');
const stopping = new AbortController();
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => stopping.abort());
const { port } = server.address() as AddressInfo;
console.log(`pay twice: curl -X POST http://127.0.0.1:${port}/payments/acme/1/p-${Date.now()}`);

await billing.work(stopping.signal);
await once(server.close(), 'close');
await client.close();
await database.close();
