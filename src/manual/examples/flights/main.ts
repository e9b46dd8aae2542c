import { connect, json } from 'varve/client';
import { createTopics, type Flight, type Voucher, voucherFor } from './flights.ts';

const client = await connect({
  brokers: (process.env.VARVE_BROKERS ?? '127.0.0.1:9095').split(','),
});
await createTopics(client);

// A process that comes back under its name takes over at once. Give each process its own.
const name = process.env.WORKER_NAME ?? 'compensation-1';
let count = 0;
const pipeline = client.pipeline(
  {
    group: 'compensation',
    topics: ['flights'],
    value: json<Flight>(),
    output: { value: json<Voucher>() },
    transactionalId: name,
    instanceId: name,
  },
  ({ value }, out) => {
    // One transaction stores the vouchers, and how far the group has read.
    const voucher = voucherFor(value!);
    if (voucher !== undefined) out.send({ topic: 'vouchers', value: voucher });
    // Other effects, such as this line, are repeated after a crash.
    if (++count % 50_000 === 0) console.log(`this process has seen ${count} flights`);
  },
);
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => pipeline.stop());
await pipeline;
await client.close();
