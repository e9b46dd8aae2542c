import * as v from 'valibot';

/** The name of the event store. */
export const STORE = 'products';

const PRICE_CENTS = 250;

export const Count = v.pipe(v.number(), v.safeInteger(), v.minValue(1));

/** The store checks each event against this schema. */
export const ProductEvent = v.variant('type', [
  v.object({ type: v.literal('delivered'), count: Count }),
  v.object({ type: v.literal('sold'), count: Count, cents: Count }),
  v.object({ type: v.literal('paid'), cents: Count }),
]);
export type ProductEvent = v.InferOutput<typeof ProductEvent>;

export interface Product {
  stock: number;
}

export class SoldOutError extends Error {}

export function apply({ stock }: Product, event: ProductEvent): Product {
  if (event.type === 'paid') return { stock };
  return { stock: event.type === 'delivered' ? stock + event.count : stock - event.count };
}

/** Both events are one append, so nobody sees a sale without its payment. */
export function sell({ stock }: Product, count: number): ProductEvent[] {
  if (count > stock) throw new SoldOutError(`only ${stock} are left`);
  const cents = count * PRICE_CENTS;
  return [
    { type: 'sold', count, cents },
    { type: 'paid', cents },
  ];
}
