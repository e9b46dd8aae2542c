import { connect, json } from '../../../src/client/main.ts';

// `service.ts BROKER…`: a queue and a pipeline each pass on the number of every flight in the
// store.

const client = await connect({ brokers: process.argv.slice(2) });
const codecs = { key: 'string', value: json<{ number: number }>() } as const;
const producer = client.producer(codecs);
process.once('disconnect', () => process.exit(1));
await Promise.all([
  client.queue('ticketing', codecs).run({ concurrency: 1_000 }, async ({ key, value }) => {
    await producer.send({ topic: 'tickets', key, value: { number: value!.number } });
  }),
  client.pipeline({ group: 'billing', topics: ['flights'], ...codecs }, ({ key, value }, out) =>
    out.send({ topic: 'bills', key, value: { number: value!.number } }),
  ),
]);
