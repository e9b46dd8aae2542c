import type { Pool } from 'pg';
import { type Client, json } from 'varve/client';
import { openLedger } from './ledger.ts';
import { apply, type Product, ProductEvent, STORE, sell } from './product.ts';

export type Shop = Awaited<ReturnType<typeof openShop>>;

/** Any number of processes may run a shop on the same store. With a database, it keeps a ledger. */
export async function openShop(client: Client, pool?: Pool) {
  const configs = { 'deletion.protection': true };
  await client.admin().createEventStore(STORE, { snapshots: true, configs });
  const value = json(ProductEvent, { store: 'output' });
  const store = client.eventStore(STORE, { value, eventHeaders: ({ type }) => ({ type }) });
  const products = store.entity({
    initial: { stock: 0 },
    apply,
    snapshots: { name: 'stock', every: 100, schema: 1 },
  });
  const sales = client.projection(STORE, {
    key: 'string',
    value: ProductEvent,
    initial: new Map<string, number>(),
    apply(sold, { key, value }) {
      // A record without a value says that the key was erased.
      if (value === null) sold.delete(key!);
      else if (value.type === 'sold') sold.set(key!, (sold.get(key!) ?? 0) + value.count);
      return sold;
    },
  });
  const ledger = pool && openLedger(client, pool);
  await Promise.all([sales.caughtUp, ledger?.projection.caughtUp]);

  /** A repeat with the same id stores nothing. After a conflict `decide` runs again. */
  async function handle(product: string, id: string, decide: (state: Product) => ProductEvent[]) {
    const handled = await products.handle(product, decide, { id });
    await Promise.all([sales.reached(handled), ledger?.projection.reached(handled)]);
    return handled.state;
  }

  return {
    deliver: (product: string, count: number, id: string) =>
      handle(product, id, () => [{ type: 'delivered', count }]),
    sell: (product: string, count: number, id: string) =>
      handle(product, id, (state) => sell(state, count)),
    sales: () => Object.fromEntries(sales.state),
    ledger,
  };
}
