import { randomUUID } from 'node:crypto';
import { expect, test } from 'vitest';
import { z } from 'zod';
import { headerText, json } from '../../../../src/client/main.ts';
import { keysWorld } from './keys-world.ts';

const ANY = { expected: 'any' };
const Payment = z.object({ cents: z.number(), receipt: z.string().default(randomUUID) });

test('a value that its schema could not read is refused, and a producer warns once', async () => {
  const { client, run, failure, values, store, warnings } = await keysWorld();
  const value = z.object({ at: z.date() });
  const event = { at: new Date() };
  for (const call of [
    () => client.eventStore('e', { value }).append('k', [event], ANY),
    () => client.table('t', { value }).put('k', event),
  ]) {
    const { code, message } = await failure(call());
    expect(code).toBe('SERIALIZATION_FAILED');
    expect(message).toMatch(/value\.at from a Date into a string.*z\.coerce\.date/);
  }
  expect(await values(store.read('k'))).toEqual([]);
  const producer = client.producer({ value });
  for (const key of 'ab') await run(producer.send({ topic: 'e', key, value: event }));
  expect(warnings()).toEqual([expect.stringContaining('value.at from a Date')]);
});

test('an undefined field is refused if the schema needs it, as JSON leaves it out', async () => {
  const { client, run, failure, warnings } = await keysWorld();
  const append = (note) =>
    client.eventStore('e', { value: z.object({ note }) }).append('k', [{ note: undefined }], ANY);
  expect((await failure(append(z.unknown()))).message).toMatch(/note: .*make it optional/);
  expect(await run(append(z.unknown().optional()))).toMatchObject({ version: 0 });
  expect(warnings()).toEqual([]);
});

test('a default and a dropped field are each warned of once, and the input is stored', async () => {
  const { client, run, values, store, warnings } = await keysWorld();
  const given = { cents: 5, card: '4242' };
  for (const value of [json(Payment, { store: 'input' }), Payment, Payment]) {
    await run(client.eventStore('e', { value }).append('k', [given], ANY));
    if (value !== Payment) expect(warnings()).toEqual([expect.stringContaining('value.receipt')]);
  }
  expect(warnings().slice(1)).toEqual([
    expect.stringMatching(/^the schema drops value\.card, but it is stored.*store: 'output'/),
    expect.stringMatching(/^the schema fills in value\.receipt/),
  ]);
  expect(await values(store.read('k'))).toEqual([given, given, given]);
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

test('what JSON changes is warned of by its place; a producer is told only of losses', async () => {
  const { client, run, warnings } = await keysWorld();
  const event = { items: [{ price: Number.NaN }, { price: Number.NaN }], 'by id': new Map() };
  const value = { ...event, at: new Date(), none: undefined };
  await run(client.producer({ value: 'json' }).send({ topic: 'e', key: 'k', value }));
  await run(client.eventStore('e', { value: json() }).append('k', [value, value], ANY));
  const losses = [
    'value.items[].price is NaN, and is read back as null',
    'value["by id"] is a Map, and is read back as a plain object',
  ];
  expect(warnings().map((text) => text.split(';')[0])).toEqual([
    ...losses,
    ...losses,
    'value.at is a Date, and is read back as a string',
  ]);
});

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

test('a schema that throws at JSON, or whose output refers to itself, lets a producer send', async () => {
  const { client, run, warnings } = await keysWorld();
  const send = (schema, value) =>
    run(client.producer({ value: schema }).send({ topic: 'e', key: 'k', value }));
  const linked = z.object({ at: z.coerce.date() }).transform((order) => {
    return Object.assign(order, { lines: [{ order }, { order }] });
  });
  await send(json(linked, { store: 'input' }), { at: new Date() });
  expect(warnings()).toEqual([]);
  await send(
    z.preprocess((date) => date.toISOString(), z.string()),
    new Date(),
  );
  expect(warnings()).toEqual([expect.stringContaining('could not read the stored value back')]);
});
