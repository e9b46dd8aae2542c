import { connect } from 'varve/client';
import { startReceiver } from './receiver.ts';
import { deliverWebhooks, openWebhooks } from './webhooks.ts';

const client = await connect({
  brokers: (process.env.VARVE_BROKERS ?? '127.0.0.1:9095').split(','),
});
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => client.close());

let requests = 0;
const endpoint = await startReceiver((event) => {
  const status = ++requests % 2 === 0 ? 200 : 503;
  console.log(`the customer answers ${status} to "${event}"`);
  return status;
});
const publish = await openWebhooks(client);
for (const event of ['ordered', 'paid', 'shipped']) await publish('acme', event);
await deliverWebhooks(client, new Map([['acme', endpoint]]));
