// The CPU time that it takes to check and encode one value, with and without a schema.
import { z } from 'zod';
import type { Serialization } from '../src/client/api/serialization.ts';
import { encoderOf, json } from '../src/client/serializer.ts';

const ROUNDS = 9;
const VALUES_PER_ROUND = 30_000;

const value = {
  id: 'o-123456',
  user: 'ann@example.org',
  total: '12950',
  note: 'x'.repeat(150),
  items: [
    { sku: 'a-1', count: 1 },
    { sku: 'b-2', count: 2 },
  ],
};
const Order = z.object({
  id: z.string(),
  user: z.string(),
  total: z.string(),
  note: z.string(),
  items: z.array(z.object({ sku: z.string(), count: z.number() })),
});

const serializations: Record<string, Serialization> = {
  'JSON.stringify alone': {
    serialize: (given) => Buffer.from(JSON.stringify(given)),
    deserialize: String,
  },
  'JSON without a schema': json(),
  'a schema that changes nothing (1 check)': Order,
  'a schema with a default (2 checks)': Order.extend({ kind: z.string().default('sale') }),
  'a schema that parses a BigInt (2 checks)': Order.extend({ total: z.string().transform(BigInt) }),
};

const rows = Object.entries(serializations).map(([name, serialization]) => ({
  name,
  encode: encoderOf(serialization, 'value'),
  micros: [] as number[],
}));
for (let round = 0; round < ROUNDS; round++)
  for (const { encode, micros } of rows) {
    const before = process.cpuUsage();
    for (let count = 0; count < VALUES_PER_ROUND; count++) void encode(value);
    const { user, system } = process.cpuUsage(before);
    micros.push((user + system) / VALUES_PER_ROUND);
  }

const medians = rows.map(({ micros }) => micros.sort((a, b) => a - b)[ROUNDS >> 1]!);
console.log(`µs of CPU for a value of ${JSON.stringify(value).length} bytes, median of ${ROUNDS}`);
for (const [at, { name }] of rows.entries())
  console.log(
    `${name.padEnd(42)}${medians[at]!.toFixed(1).padStart(5)}  ${(medians[at]! / medians[0]!).toFixed(1)}×`,
  );
