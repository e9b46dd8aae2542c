import { createServer, type Server } from 'node:http';
import type { Billing } from './billing.ts';

const USAGE = 'POST /invoices/TENANT/INVOICE, or /payments/TENANT/INVOICE/PAYMENT';
const FOREIGN_KEY_VIOLATION = '23503';

/** A real service also checks who calls. A request that gets 503 can be repeated. */
export function serve(billing: Billing): Server {
  async function handle(method = '', path = ''): Promise<[number, unknown]> {
    const [, kind, tenant, invoice, payment] = path.split('/');
    if (method !== 'POST' || !/^(\/[\w-]{1,64}){3,4}$/.test(path)) return [404, USAGE];
    try {
      if (kind === 'payments' && payment)
        return [200, await billing.receivePayment(tenant, invoice, payment)];
      if (kind !== 'invoices') return [404, USAGE];
      await billing.createInvoice(tenant, invoice);
      return [200, { invoice }];
    } catch (error) {
      if (Object(error).code === FOREIGN_KEY_VIOLATION) return [404, `no tenant ${tenant}`];
      console.error(error);
      return [503, 'try again'];
    }
  }
  return createServer(async ({ method, url }, response) => {
    const [status, body] = await handle(method, url);
    response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body));
  });
}
