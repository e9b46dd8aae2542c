import * as v from 'valibot';

export const Count = v.pipe(v.number(), v.safeInteger(), v.minValue(1));

/** The store checks each event against this schema. */
export const ProductEvent = v.object({ type: v.picklist(['delivered', 'sold']), count: Count });
export type ProductEvent = v.InferOutput<typeof ProductEvent>;

export interface Product {
  stock: number;
}

export class SoldOutError extends Error {}

export const apply = ({ stock }: Product, { type, count }: ProductEvent): Product => ({
  stock: type === 'delivered' ? stock + count : stock - count,
});

export function sell({ stock }: Product, count: number): ProductEvent[] {
  if (count > stock) throw new SoldOutError(`only ${stock} are left`);
  return [{ type: 'sold', count }];
}
