import { timingSafeEqual } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { type Endpoint, type InvoiceEvent, signature } from './webhooks.ts';

/** Plays a tenant's server. `receive` returns the status of the response. */
export async function startReceiver(receive: (event: InvoiceEvent) => number): Promise<Endpoint> {
  const secret = crypto.randomUUID();
  const server = createServer(async (request, response) => {
    const body = await text(request).catch(() => '');
    const given = Buffer.from(`${request.headers['x-signature']}`);
    const right = Buffer.from(signature(secret, body));
    const isSigned = given.length === right.length && timingSafeEqual(given, right);
    response.writeHead(isSigned ? receive(JSON.parse(body)) : 401, { connection: 'close' }).end();
  });
  await once(server.listen(0, '127.0.0.1').unref(), 'listening');
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, secret };
}
