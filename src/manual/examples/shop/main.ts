import type { AddressInfo } from 'node:net';
import pg from 'pg';
import { connect } from 'varve/client';
import { startPayouts } from './payouts.ts';
import { shopServer } from './server.ts';
import { openShop } from './shop.ts';

const client = await connect({
  brokers: (process.env.VARVE_BROKERS ?? '127.0.0.1:9095').split(','),
});
const connectionString = process.env.DATABASE_URL;
const limits = { connectionTimeoutMillis: 10_000, query_timeout: 60_000 };
const pool = connectionString ? new pg.Pool({ connectionString, ...limits }) : undefined;
pool?.on('error', console.error);
const shop = await openShop(client, pool);
const payouts = pool && (await startPayouts(client, pool));
const server = shopServer(shop);
for (const signal of ['SIGINT', 'SIGTERM'])
  process.once(signal, () => server.close(() => client.close()));
server.listen(Number(process.env.PORT ?? 3000), '127.0.0.1', () => {
  const { port } = server.address() as AddressInfo;
  console.log(`try: curl -X POST 'http://127.0.0.1:${port}/deliver?product=tea&count=5&id=1'`);
});
// If the ledger fails, the process ends with its error, and another one takes over.
await Promise.all([shop.ledger?.projection.done, payouts?.done]);
await pool?.end();
