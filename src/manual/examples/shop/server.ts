import { createServer, type IncomingMessage, type Server } from 'node:http';
import * as v from 'valibot';
import { Count, SoldOutError } from './product.ts';
import type { Shop } from './shop.ts';

const Name = v.pipe(v.string(), v.nonEmpty(), v.maxLength(100));
const Command = v.object({
  product: Name,
  count: v.pipe(v.string(), v.transform(Number), Count),
  id: Name,
});

async function handle(
  shop: Shop,
  { method, url = '/' }: IncomingMessage,
): Promise<[number, object]> {
  const { pathname, searchParams } = new URL(url, 'http://shop');
  if (method === 'GET' && pathname === '/sales') return [200, shop.sales()];
  if (method === 'GET' && pathname === '/ledger')
    return shop.ledger ? [200, await shop.ledger.balances()] : [404, { error: 'set DATABASE_URL' }];
  if (method !== 'POST' || !['/deliver', '/sell'].includes(pathname))
    return [404, { error: 'use POST /deliver, POST /sell, GET /sales or GET /ledger' }];
  const { product, count, id } = v.parse(Command, Object.fromEntries(searchParams));
  return [200, await (pathname === '/sell' ? shop.sell : shop.deliver)(product, count, id)];
}

function refusal(error: Error): [number, object] {
  if (error instanceof SoldOutError) return [409, { error: error.message }];
  if (v.isValiError(error)) return [400, { error: v.summarize(error.issues) }];
  console.error(error);
  return [503, { error: 'repeat the request with the same id' }];
}

export const shopServer = (shop: Shop): Server =>
  createServer(async (request, response) => {
    const [status, body] = await handle(shop, request).catch(refusal);
    response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body));
  });
