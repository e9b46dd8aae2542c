import { type Client, json } from 'varve/client';
import type { Database } from './database.ts';
import { addToOutbox, relayOutbox } from './outbox.ts';
import { deliverWebhooks, type InvoiceEvent } from './webhooks.ts';

export const DAY = 86_400_000;

/** The key of every record is the tenant. */
const codecs = { key: 'string', value: json<Omit<InvoiceEvent, 'number'>>() } as const;

/** Each changes a row at most once, so a job or a request may come again. */
const CHANGES = {
  open: "INSERT INTO invoices VALUES ($1, $2, 'open') ON CONFLICT DO NOTHING",
  overdue: "UPDATE invoices SET state = 'overdue' WHERE (tenant, id) = ($1, $2) AND state = 'open'",
  paid: "UPDATE invoices SET state = 'paid' WHERE (tenant, id) = ($1, $2) AND state <> 'paid'",
};

export type Billing = Awaited<ReturnType<typeof openBilling>>;

/** Keeps the invoices of many tenants, and tells each tenant of their changes by webhooks. */
export async function openBilling(client: Client, database: Database) {
  await declare(client);
  const producer = client.producer(codecs);

  /** The row and its event are committed together. */
  const change = (tenant: string, invoice: string, state: InvoiceEvent['state']) =>
    database.transaction(async (tx) => {
      const changed = await tx.query(`${CHANGES[state]} RETURNING id`, [tenant, invoice]);
      if (changed.rows.length === 0) return;
      // This locks the tenant, so its events enter the outbox in the order of their numbers.
      const count = 'UPDATE tenants SET events = events + 1 WHERE id = $1 RETURNING events';
      const { rows } = await tx.query<{ events: number }>(count, [tenant]);
      const value: InvoiceEvent = { number: rows[0].events, invoice, state };
      await addToOutbox(tx, { topic: 'webhooks', key: tenant, value });
    });

  async function planReminder(tenant: string, invoice: string): Promise<void> {
    await producer.schedule({
      topic: 'reminders',
      id: `${tenant}/${invoice}`,
      key: tenant,
      value: { invoice, state: 'overdue' },
      delayMs: 3 * DAY,
    });
  }

  return {
    createInvoice: (tenant: string, invoice: string) => change(tenant, invoice, 'open'),

    /** A payment provider may deliver its webhook twice, also to two instances. */
    async receivePayment(tenant: string, invoice: string, deduplicationId: string) {
      const record = { topic: 'payments', key: tenant, value: { invoice, state: 'paid' } } as const;
      const { duplicate } = await producer.send({ ...record, deduplicationId });
      return { duplicate };
    },

    /** Runs until the signal aborts. Start it in as many processes as you like. */
    async work(signal: AbortSignal): Promise<void> {
      const planners = client.queue('planners', codecs);
      const bookkeepers = client.queue('bookkeepers', codecs);
      signal.addEventListener('abort', () => {
        planners.stop();
        bookkeepers.stop();
      });
      await Promise.all([
        relayOutbox(database, client, signal),
        deliverWebhooks(client, database, signal),
        planners.run({ concurrency: 100 }, async ({ key, value }) => {
          if (value?.state === 'open') await planReminder(key!, value.invoice);
        }),
        bookkeepers.run({ concurrency: 5 }, ({ key, value }) =>
          change(key!, value!.invoice, value!.state),
        ),
      ]);
    },
  };
}

async function declare(client: Client): Promise<void> {
  const admin = client.admin();
  const configs = { 'deduplication.window.ms': `${3 * DAY}` };
  for (const topic of [
    { name: 'webhooks', configs },
    { name: 'payments', configs },
    { name: 'reminders' },
  ])
    await admin.createTopic({ ...topic, partitionCount: 3 }, { ifNotExists: true });
  const retries = { attempts: 20, backoff: { firstMs: 1_000, maxMs: 3_600_000 } };
  await admin.createQueue('senders', {
    topics: ['webhooks'],
    // A tenant gets its events in order. One that is down, or has a backlog, holds up no other.
    order: 'key',
    perKey: { rate: { jobs: 50, perMs: 1_000, burst: 10 } },
    ...retries,
  });
  await admin.createQueue('planners', { topics: ['webhooks'], ...retries });
  await admin.createQueue('bookkeepers', {
    topics: ['payments', 'reminders'],
    perKey: {},
    ...retries,
  });
}
