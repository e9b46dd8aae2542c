import { hash, randomUUID } from 'node:crypto';
import { expect, test } from 'vitest';
import { z } from 'zod';
import { headerText, json } from '../../../../src/client/main.ts';
import { encoderOf } from '../../../../src/client/serializer.ts';
import { keysWorld } from './keys-world.ts';

const ANY = { expected: 'any' };
const Payment = z.object({ cents: z.number(), receipt: z.string().default(randomUUID) });

test('a value that its schema could not read is refused', async () => {
  const { client, failure, values, store } = await keysWorld();
  const value = z.object({ at: z.date() });
  const event = { at: new Date() };
  for (const call of [
    () => client.eventStore('e', { value }).append('k', [event], ANY),
    () => client.table('t', { value }).put('k', event),
    () => client.producer({ value }).send({ topic: 'e', key: 'k', value: event }),
  ]) {
    const { code, message } = await failure(call());
    expect(code).toBe('SERIALIZATION_FAILED');
    expect(message).toMatch(/value\.at from a Date into a string.*z\.coerce\.date/);
  }
  expect(await values(store.read('k'))).toEqual([]);
});

test('an undefined field is refused if the schema needs it, as JSON leaves it out', async () => {
  const { client, run, failure, warnings } = await keysWorld();
  const append = (note) =>
    client.eventStore('e', { value: z.object({ note }) }).append('k', [{ note: undefined }], ANY);
  expect((await failure(append(z.unknown()))).message).toMatch(/note: .*make it optional/);
  expect(await run(append(z.unknown().optional()))).toMatchObject({ version: 0 });
  expect(warnings()).toEqual([]);
});

test('a default is stored and a dropped field is not, unless the input is asked for', async () => {
  const { client, run, values, store } = await keysWorld();
  const given = { cents: 5, card: '4242' };
  for (const value of [Payment, json(Payment, { store: 'input' })])
    await run(client.eventStore('e', { value }).append('k', [given], ANY));
  expect(await values(store.read('k'))).toEqual([{ cents: 5, receipt: expect.any(String) }, given]);
});

test('a BigInt or a Date is stored in the form that was given, beside the rest of the output', () => {
  const schema = z.object({
    cents: z.string().transform(BigInt),
    days: z.array(z.number().transform((ms) => new Date(ms))),
    name: z.string().trim(),
  });
  const given = { cents: '5', days: [7], name: 'Ann ', card: '4242' };
  expect(`${encoderOf(schema, 'value')(given)}`).toBe('{"cents":"5","days":[7],"name":"Ann"}');
});

test.each([
  ['a hash', z.string().transform((text) => hash('sha256', text)), 'secret'],
  ['a digest', z.string().transform((text) => hash('sha256', text, 'buffer')), 'secret'],
  ['a mask', z.string().transform((card) => ({ last: card.slice(-4) })), '42421234'],
  ['an id', z.string().transform((text) => BigInt(text.length)), '078-05-1120'],
  ['a year', z.iso.date().transform((day) => new Date(day.slice(0, 4))), '1984-07-23'],
  ['nothing', z.string().transform(() => null), 'secret'],
  ['another amount', z.number().transform((euros) => euros * 100), 1250],
])('what a schema turns into %s is not stored', (_, field, given) => {
  expect(() => encoderOf(z.object({ field }), 'value')({ field: given })).toThrow("store: 'input'");
});

test('a pipeline checks its results with the schema of its input, and drops no field', async () => {
  const { client, cluster, run, pass } = await keysWorld();
  for (const name of ['in', 'out']) await cluster.addTopic(name);
  const value = z.object({ net: z.number().min(0) });
  await run(
    client.producer({ value }).sendBatch([4, 1].map((net) => ({ topic: 'in', value: { net } }))),
  );
  const { done } = client.startPipeline(
    { group: 'g', topics: ['in'], value, concurrency: 1 },
    (record, out) => out.send({ topic: 'out', value: { net: record.value.net - 2, gross: 5 } }),
  );
  await expect(run(done)).rejects.toThrow('the schema refuses the value');
  await pass(1_000);
  expect(await cluster.values('out')).toEqual(['{"net":2,"gross":5}']);
});

test('an instance with a private field is refused, also beside public ones', () => {
  class Money {
    #cents;
    currency = 'EUR';
    constructor(cents) {
      this.#cents = cents;
    }
    isZero = () => this.#cents === 0;
  }
  class Price extends Money {
    isZero = undefined;
  }
  expect(() => encoderOf('json', 'value')({ price: new Price(5) })).toThrow(
    'value.price is a Price',
  );
});

test('a key is refused unless its schema leaves it as it is', () => {
  const stored = (schema, key) => Buffer.from(encoderOf(schema, 'key')(key)).toString();
  const pair = z.object({ a: z.string().toLowerCase(), b: z.string().transform(BigInt) });
  expect(stored(pair, { a: 'ann', b: '1' })).toBe('{"a":"ann","b":"1"}');
  for (const key of [
    { a: 'ANN', b: '1' },
    { b: '1', a: 'ann' },
    { a: 'ann', b: '1', c: 2 },
  ])
    expect(() => stored(pair, key)).toThrow('the schema changes the key');
  expect(stored(json(pair, { store: 'input' }), { b: '1', a: 'A' })).toBe('{"b":"1","a":"A"}');
});

test('the output of a schema can be stored instead, if it reads back unchanged', async () => {
  const { client, run, failure, values, store, warnings } = await keysWorld();
  const storeOf = (schema) => client.eventStore('e', { value: json(schema, { store: 'output' }) });
  const payments = storeOf(Payment.extend({ at: z.coerce.date() }));
  const entity = payments.entity({ initial: '', apply: (_, { receipt }) => receipt });
  const paid = await run(entity.handle('k', () => [{ cents: 5, card: '4242', at: new Date(0) }]));
  const receipt = paid.state;
  expect(paid.stored).toEqual([{ cents: 5, receipt, at: new Date(0) }]);
  expect(await values(store.read('k'))).toEqual([
    { cents: 5, receipt, at: '1970-01-01T00:00:00.000Z' },
  ]);
  const refusal = async (schema, event) =>
    (await failure(storeOf(schema).append('k', [event], ANY))).message;
  expect(await refusal(z.object({ n: z.number().transform((n) => n * 100) }), { n: 1 })).toContain(
    'value.n is read back with another value',
  );
  expect(await refusal(z.string().transform(Number), '1')).toContain('accept its own output');
  expect(await refusal(z.any(), { tags: new Set([1]) })).toContain('value.tags is a Set');
  expect(warnings()).toEqual([]);
  expect(() => json(Payment)).toThrow("must be one of 'output', 'input'");
});

class Sealed {
  #cents = 5;
  get cents() {
    return this.#cents;
  }
}
const circular = { all: [] };
circular.all.push(circular, circular);

test.for([
  [{ items: [{ price: Number.NaN }] }, 'value.items[].price is NaN'],
  [{ 'by id': new Map() }, 'value["by id"] is a Map'],
  [[new Set()], 'value[] is a Set'],
  [{ cause: new Error('no') }, 'value.cause is an Error'],
  [new Sealed(), 'value is a Sealed'],
  [{ at: new Date(Number.NaN) }, 'value.at is an invalid Date'],
  [{ total: { toJSON: () => ({ n: Number.NaN }) } }, 'value.total.n is NaN'],
  [circular, 'value is circular'],
])('what JSON would lose is refused by its place: %#', async ([value, text]) => {
  const { client } = await keysWorld();
  for (const write of [
    client.producer({ value: 'json' }).send({ topic: 'e', key: 'k', value }),
    client.eventStore('e', { value: json() }).append('k', [value], ANY),
    client.table('t', { value: z.any() }).put('k', value),
  ].map((promise) => promise.catch((error) => error)))
    expect(await write).toMatchObject({
      code: 'SERIALIZATION_FAILED',
      message: expect.stringContaining(text),
    });
});

test.for(['json', z.any()])(
  'a Date, an instance and `toJSON` are stored as JSON has them: %#',
  async (serialization) => {
    const { client, run, values, store, warnings } = await keysWorld();
    const point = Object.assign(new (class Point {})(), { x: 1 });
    const value = { at: new Date(0), none: undefined, url: new URL('http://a/'), point };
    await run(client.eventStore('e', { value: serialization }).append('k', [value], ANY));
    expect(await values(store.read('k'))).toEqual([
      { at: '1970-01-01T00:00:00.000Z', url: 'http://a/', point: { x: 1 } },
    ]);
    expect(warnings()).toEqual([]);
  },
);

test('`eventHeaders` and `apply` get what the schemas make of event and key', async () => {
  const { client, run } = await keysWorld();
  const store = client.eventStore('e', {
    key: json(z.string().toLowerCase(), { store: 'output' }),
    value: json(z.object({ type: z.string().default('paid') }), { store: 'output' }),
    eventHeaders: ({ type }) => ({ type }),
  });
  const apply = (_, __, context) => `${context.key} ${headerText(context, 'type')}`;
  const { state } = await run(
    store.entity({ initial: '', apply, withContext: true }).handle('ANN', () => [{}]),
  );
  expect(state).toBe('ann paid');
});

test('an output may refer to itself, and a schema that throws at JSON is named', async () => {
  const { client, run } = await keysWorld();
  await run(client.admin().alterConfigs([{ name: 'e', set: { 'allowed.writes': 'all' } }]));
  const send = (schema, value) =>
    run(client.producer({ value: schema }).send({ topic: 'e', key: 'k', value }));
  const linked = z.object({ at: z.coerce.date() }).transform((order) => {
    return Object.assign(order, { lines: [{ order }, { order }] });
  });
  await send(json(linked, { store: 'input' }), { at: new Date() });
  const throwing = z.preprocess((date) => date.toISOString(), z.string());
  await expect(send(throwing, new Date())).rejects.toThrow('could not read the stored value back');
});

test.each([(value) => value, async (value) => value])(
  "the serializer of a pipeline's input does not drop a field of a result",
  async (give) => {
    const { client, run, failure } = await keysWorld();
    const value = {
      serialize: ({ cents }) => give(Buffer.from(`${cents}`)),
      deserialize: (bytes) => give({ cents: Number(bytes.toString()) }),
    };
    for (const name of ['in', 'out']) await run(client.admin().createTopic({ name }));
    const records = [1, 2].map((cents) => ({ topic: 'in', key: 'k', value: { cents } }));
    await run(client.producer({ value }).sendBatch(records));
    const pipeline = client.pipeline({ group: 'g', topics: ['in'], value }, ({ value }, out) =>
      out.send({ topic: 'out', value: value.cents === 1 ? { cents: 5 } : { ...value, tax: 1 } }),
    );
    expect((await failure(pipeline)).message).toContain('drops value.tax');
    const results = client.consumer({ topics: ['out'], until: 'end', value });
    expect(await run(Array.fromAsync(results))).toMatchObject([{ value: { cents: 5 } }]);
  },
);
