import type { Pool } from 'pg';
import { type Client, headerText } from 'varve/client';
import { ProductEvent, STORE } from './product.ts';

/** What the shop pays out for each item, by the type of the event. */
const CENTS = new Map([['sold', 150]]);

// The lock lets several processes start together.
const SET_UP = `
  SELECT pg_advisory_xact_lock(1);
  CREATE TABLE IF NOT EXISTS payouts (
    product text, id text, cents bigint NOT NULL, PRIMARY KEY (product, id))`;
const PAY = 'INSERT INTO payouts VALUES ($1, $2, $3) ON CONFLICT DO NOTHING';

/** Pays the supplier of each order. The table stands for a payment provider. */
export async function startPayouts(client: Client, pool: Pool) {
  await pool.query(SET_UP);
  await client.admin().createQueue('payouts', {
    topics: [STORE],
    filter: { headers: { type: [...CENTS.keys()] } },
    attempts: 20,
  });
  const queue = client.queue('payouts', { key: 'string', value: ProductEvent });
  const done = queue.run(async (job) => {
    const { key, value } = job;
    if (value === null || value.type === 'paid') return;
    const cents = CENTS.get(value.type);
    // A newer version of the shop has added this kind of job, and will do it.
    if (cents === undefined) return await job.postpone({ delayMs: 1_000 });
    // A crash can repeat a job, so the id of the order is the idempotency key.
    await pool.query(PAY, [key, headerText(job, 'varve-id'), value.count * cents]);
  });
  return { done };
}
