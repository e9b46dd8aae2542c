import { isDeepStrictEqual } from 'node:util';
import * as fc from 'fast-check';
import * as v from 'valibot';
import { expect, test } from 'vitest';
import { z } from 'zod';
import { KeyCodec } from '../../src/client/keys/key-codec.ts';
import { json } from '../../src/client/main.ts';
import { effort } from '../support/effort.ts';
import '../support/property-seed.ts';

/** It stands still during a write, and moves between a write and each read. */
let now = 0;
let serial = 0;
const clock = () => now;
const fresh = () => serial++;
const SECRET = 'a field that no schema has';

const anything = fc.anything({
  maxDepth: 2,
  withBigInt: true,
  withBoxedValues: true,
  withDate: true,
  withMap: true,
  withSet: true,
  withNullPrototype: true,
  withSparseArray: true,
  withTypedArray: true,
});
const orMissing = (values) => fc.option(values, { nil: undefined, freq: 2 });
const toDate = v.transform((given) => new Date(given));

/** The same schema in Zod and Valibot, and values for it. */
const leaves = [
  [z.string(), v.string(), fc.string({ unit: 'binary' })],
  [z.number(), v.number(), fc.double()],
  [z.bigint(), v.bigint(), fc.bigInt()],
  [z.date(), v.date(), fc.date()],
  [z.coerce.date(), v.pipe(v.union([v.date(), v.string()]), toDate, v.date()), fc.date()],
  [z.any(), v.any(), anything],
  [z.set(z.number()), v.set(v.number()), fc.array(fc.nat()).map((all) => new Set(all))],
  [z.number().default(fresh), v.optional(v.number(), fresh), orMissing(fc.nat())],
  [z.number().default(clock), v.optional(v.number(), clock), orMissing(fc.nat())],
  [z.number().nullish(), v.nullish(v.number()), orMissing(fc.option(fc.double()))],
  [z.number().catch(fresh), v.fallback(v.number(), fresh), fc.oneof(fc.nat(), fc.string())],
  [z.string().trim(), v.pipe(v.string(), v.trim()), fc.string()],
  [z.string().transform(Number), v.pipe(v.string(), v.transform(Number)), fc.nat().map(String)],
].map(([zod, valibot, values]) => ({ zod, valibot, values }));

const listOf = ({ zod, valibot, values }) => ({
  zod: z.array(zod),
  valibot: v.array(valibot),
  values: fc.array(values, { maxLength: 3 }),
});

function objectOf([fields, hasExtra]) {
  const shape = (part) => Object.fromEntries(fields.map((field, at) => [`f${at}`, field[part]]));
  const extra = hasExtra ? { extra: fc.constant(SECRET) } : {};
  return {
    zod: z.object(shape('zod')),
    valibot: v.object(shape('valibot')),
    values: fc.record({ ...shape('values'), ...extra }),
  };
}

const { object } = fc.letrec((tie) => ({
  any: fc.oneof(
    { maxDepth: 2 },
    { weight: 4, arbitrary: fc.constantFrom(...leaves) },
    tie('any').map(listOf),
    tie('object'),
  ),
  object: fc
    .tuple(
      fc.array(tie('any'), { minLength: 1, maxLength: 2 }),
      fc.nat(4).map((n) => n === 0),
    )
    .map(objectOf),
}));

/**
 * Without what no program tells apart: the sign of zero, missing and undefined, no prototype.
 * `asJson` also puts its JSON in the place of a Date.
 */
function normal(value, asJson) {
  if (asJson && value?.toJSON instanceof Function) return value.toJSON();
  if (Array.isArray(value)) return Array.from(value, (item) => normal(item, asJson));
  if (typeof value !== 'object' || value === null) return value === 0 ? 0 : value;
  if (![null, Object.prototype].includes(Object.getPrototypeOf(value))) return value;
  const fields = Object.entries(value).filter(([, field]) => field !== undefined);
  return Object.fromEntries(fields.map(([name, field]) => [name, normal(field, asJson)]));
}

/** Writes a value and reads it twice. `outputOf` says what a reader should get. */
function outcomeOf(value, serialization, outputOf, asJson = true) {
  const codec = new KeyCodec('t', { value: serialization }, (decode) => decode);
  let bytes: Uint8Array;
  try {
    bytes = codec.value(value);
  } catch (error) {
    expect(['SERIALIZATION_FAILED', 'INVALID_ARGUMENT']).toContain(error.code);
    return 'refused';
  }
  const wanted = outputOf();
  const [first, second] = [1, 2].map(() => ++now && codec.valueOf({ value: bytes, offset: 0 }, 0));
  expect(Buffer.from(bytes).includes(SECRET)).toBe(false);
  for (const other of [second, wanted])
    expect(isDeepStrictEqual(normal(first, asJson), normal(other, asJson))).toBe(true);
  return 'equal';
}

async function outcomesOf(cases, run) {
  const outcomes = new Set();
  await fc.assert(
    fc.property(cases, (drawn) => void outcomes.add(run(drawn))),
    { numRuns: effort(5_000) },
  );
  return [...outcomes].sort();
}

const schemaCases = object.chain((schema) => schema.values.map((value) => ({ schema, value })));

test('JSON reads back equal, or is refused', async () => {
  const run = (value) => outcomeOf(value, 'json', () => value);
  expect(await outcomesOf(anything, run)).toEqual(['equal', 'refused']);
});

test.each(
  ['zod', 'valibot'].flatMap((library) => [
    [library, 'default'],
    [library, 'output'],
  ]),
)('so does the output of a schema of %s, with the store %s', async (library, store) => {
  const run = ({ schema: { [library]: schema }, value }) => {
    const outputs = [];
    const validate = (given) => outputs[outputs.push(schema['~standard'].validate(given)) - 1];
    const recorded = { '~standard': { version: 1, vendor: library, validate } };
    const serialization = store === 'default' ? recorded : json(recorded, { store });
    return outcomeOf(value, serialization, () => outputs[0].value, store === 'default');
  };
  expect(await outcomesOf(schemaCases, run)).toEqual(['equal', 'refused']);
});
