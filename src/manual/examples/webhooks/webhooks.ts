import { createHmac } from 'node:crypto';
import { type Client, json } from 'varve/client';
import type { Sql } from './outbox.ts';

export interface Endpoint {
  url: string;
  secret: string;
}

export interface InvoiceEvent {
  /** Counts a tenant's events. A job may run twice, and the receiver recognises that by this. */
  number: number;
  invoice: string;
  state: 'open' | 'overdue' | 'paid';
}

export const signature = (secret: string, body: string): string =>
  createHmac('sha256', secret).update(body).digest('hex');

export async function setEndpoint(
  sql: Sql,
  tenant: string,
  { url, secret }: Endpoint,
): Promise<void> {
  await sql.query(
    'INSERT INTO tenants VALUES ($1, $2, $3) ON CONFLICT (id) DO UPDATE SET url = $2, secret = $3',
    [tenant, url, secret],
  );
}

export function deliverWebhooks(client: Client, sql: Sql, stopping: AbortSignal): Promise<void> {
  const senders = client.queue('senders', { key: 'string', value: json<InvoiceEvent>() });
  stopping.addEventListener('abort', () => senders.stop());
  return senders.run({ concurrency: 100, timeoutMs: 10_000 }, async (job, { signal }) => {
    const select = 'SELECT url, secret FROM tenants WHERE id = $1';
    const [endpoint] = (await sql.query<Endpoint>(select, [job.key])).rows;
    if (endpoint === undefined) return job.reject(`${job.key} has no endpoint`);
    const body = JSON.stringify(job.value);
    const headers = {
      'content-type': 'application/json',
      'x-signature': signature(endpoint.secret, body),
    };
    const response = await fetch(endpoint.url, {
      method: 'POST',
      headers,
      body,
      signal,
      redirect: 'manual',
    });
    await response.body?.cancel();
    // A return accepts the job, a throw retries it, and `reject` makes it a dead letter at once.
    if (response.status === 410) return job.reject('the endpoint is gone');
    if (!response.ok) throw new Error(`the endpoint has answered ${response.status}`);
  });
}
