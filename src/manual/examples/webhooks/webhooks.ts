import { createHmac, randomUUID } from 'node:crypto';
import { type Client, json } from 'varve/client';

export interface Endpoint {
  url: string;
  secret: string;
}

const codecs = { key: 'string', value: json<{ id: string; event: unknown }>() } as const;

export const signature = (secret: string, body: string): string =>
  createHmac('sha256', secret).update(body).digest('hex');

/** Returns how to publish an event. It is on disk when that promise resolves. */
export async function openWebhooks(client: Client, firstRetryMs = 1_000) {
  const admin = client.admin();
  await admin.createTopic({ name: 'webhooks' }, { ifNotExists: true });
  await admin.createQueue('senders', {
    topics: ['webhooks'],
    // A customer gets its events in their order, and one that is down holds up no other.
    order: 'key',
    attempts: 20,
    backoff: { firstMs: firstRetryMs, maxMs: 3_600_000 },
  });
  const producer = client.producer(codecs);
  // A job may run twice. The receiver recognises that by the id.
  return (customer: string, event: unknown) =>
    producer.send({ topic: 'webhooks', key: customer, value: { id: randomUUID(), event } });
}

/** Runs until the client closes. Start it in as many processes as you like. */
export function deliverWebhooks(client: Client, endpoints: Map<string, Endpoint>): Promise<void> {
  return client
    .queue('senders', codecs)
    .run({ concurrency: 100, timeoutMs: 10_000 }, async (job, { signal }) => {
      const endpoint = endpoints.get(job.key!);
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
