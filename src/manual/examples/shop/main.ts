import type { AddressInfo } from 'node:net';
import { connect } from 'varve/client';
import { shopServer } from './server.ts';
import { openShop } from './shop.ts';

const client = await connect({
  brokers: (process.env.VARVE_BROKERS ?? '127.0.0.1:9095').split(','),
});
const server = shopServer(await openShop(client));
for (const signal of ['SIGINT', 'SIGTERM'])
  process.once(signal, () => server.close(() => client.close()));
server.listen(Number(process.env.PORT ?? 3000), '127.0.0.1', () => {
  const { port } = server.address() as AddressInfo;
  console.log(`try: curl -X POST 'http://127.0.0.1:${port}/deliver?product=tea&count=5&id=1'`);
});
