import { isUtf8 } from 'node:buffer';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { JsonReader } from '../../../../src/api/http/json-reader.ts';
import { MAX_ENTRIES, parseRequest } from '../../../../src/api/http/json-requests.ts';
import { formatResponse } from '../../../../src/api/http/json-responses.ts';
import { FORMATS, type Format, type Schema } from '../../../../src/api/http/json-schema.ts';
import { jsonMethod, parsed } from '../../../support/http-api.ts';

const nested = (depth: number): string => '['.repeat(depth) + ']'.repeat(depth);
const stored = (record: string, format: Format) =>
  (parsed('Send', `{"records":[${record}]}`, format)['records'] as { value?: Buffer }[])[0]!.value;

test.each<[Format, string, string | undefined]>([
  ['text', '{"value":"abcd"}', 'abcd'],
  ['text', '{"value":"é\\n\\ud83d\\ude00"}', 'é\n😀'],
  ['text', '{"value":""}', ''],
  ['text', '{"value":null}', undefined],
  ['base64', '{"value":"Pz8_Pw"}', '????'],
  ['json', '{"valueBase64":"Pz8/Pw=="}', '????'],
  ['json', '{"value": {"n": 12345678901234567890.10} }', '{"n": 12345678901234567890.10}'],
  ['json', '{"value":"abcd"}', '"abcd"'],
  ['json', '{"value":null}', 'null'],
  ['json', '{}', undefined],
  ['json', `{"value":${nested(100)}}`, nested(100)],
])('with %s, %s stores %s', (format, record, value) => {
  expect(stored(record, format)?.toString()).toBe(value);
});

test('an append refuses null, which readers would take for an erasure or a deletion', () => {
  expect(() => parsed('Append', '{"values":[1, null]}', 'json')).toThrow('values[1] must not be');
  expect(parsed('Append', '{"values":[{"a":null},"null"]}', 'json')['values']).toHaveLength(2);
  expect(() => stored('{"value":null,"deduplicationId":"a"}', 'json')).toThrow('must not be null');
  expect(stored('{"value":null,"deduplicationId":"a"}', 'text')).toBeUndefined();
});

test('a null for the expected version does not turn the check off', () => {
  const body = JSON.stringify({ values: ['a'], expectedVersion: Number.NaN });
  expect(() => parsed('Append', body, 'text')).toThrow('expectedVersion must be a version');
});

test.each<[Format, string, string]>([
  ['text', '{"vaule":"a"}', 'records[0] has no field "vaule"; it has key, value,'],
  ['text', '{"__proto__":{}}', 'has no field "__proto__"'],
  ['text', '{"value":{}}', 'records[0].value must be a string; with ?format=json'],
  ['text', '{"value":"a","valueBase64":""}', 'sets value a second time'],
  ['text', '{"value":"\\ud83d"}', 'both halves of a surrogate pair'],
  ['text', '{"partition":2147483648}', 'partition must be a whole number'],
  ['text', '{"partition":""}', 'partition must be a whole number'],
  ['text', '{"at_ms":9007199254740993}', 'at_ms must be a whole number'],
  ['text', '{"delayMs":1.5}', 'delayMs must be a whole number'],
  ['text', '{"headers":{}}', 'headers must be an array'],
  ['text', '{},null', 'records[1] must be a JSON object'],
  ['text', '{}]} {', 'expected the end at byte 17'],
  ['base64', '{"value":"a b!"}', 'must be base64'],
  ['base64', '{"value":"hello"}', 'must be base64'],
  ['json', '{"headers":[{"value":1}]}', 'headers[0].value must be a string'],
  ['json', '{"value":[1,]}', 'expected a value'],
  ['json', `{"value":${nested(101)}}`, 'at most 100 levels'],
])('with %s, %s is refused', (format, record, message) => {
  expect(() => stored(record, format)).toThrow(message);
});

test('a large request pauses often, says what memory it takes, and has a limit', () => {
  const body = (count: number) => Buffer.from(`{"records":[${Array(count).fill('{}')}]}`);
  const steps = [...parseRequest(jsonMethod('Send').request, body(MAX_ENTRIES), 'text')];
  expect(steps.filter((bytes) => bytes > 1e6).length).toBeGreaterThan(8);
  expect(() => parsed('Send', body(MAX_ENTRIES + 1))).toThrow('more than 100000 entries');
});

test('it also pauses inside one large value', () => {
  const value = JSON.stringify(Array(50_000).fill({ a: [1, {}], b: 2 }));
  const body = Buffer.from(`{"values":[${value}]}`);
  expect([...parseRequest(jsonMethod('Append').request, body, 'json')].length).toBeGreaterThan(20);
  expect(`${parsed('Append', body, 'json')['values']}` === value).toBe(true);
});

test('the reader agrees with JSON.parse', async () => {
  const tokens = fc.constantFrom(...'{}[],:"\\-+.e01 \n', 'true', 'null', '"a"', '\\u00e9');
  const property = fc.property(
    fc.oneof(fc.json({ maxDepth: 9 }), fc.string({ unit: tokens })),
    (text) => {
      if (JsonReader.isJson(Buffer.from(text))) JSON.parse(text);
      else expect(() => JSON.parse(text)).toThrow();
    },
  );
  await fc.assert(property, { seed: 1, numRuns: 3000 });
});

test.each<[Format, string | number[], string]>([
  ['text', '\ufeffa\n', '"value":"\ufeffa\\n","offset":0'],
  ['text', [255], '"valueBase64":"/w==","offset":0'],
  ['json', '[\r\n12345678901234567890]', '"value":[12345678901234567890],"offset":0'],
  ['json', '1,"key":2', '"valueBase64":"MSwia2V5Ijoy","offset":0'],
  ['json', [34, 255, 34], '"valueBase64":"Iv8i","offset":0'],
  ['json', '', '"valueBase64":"","offset":0'],
  ['base64', 'a', '"value":"YQ==","offset":"0"'],
])('with %s, the stored %j is %s', (format, value, members) => {
  const response = { records: [{ value: Buffer.from(value), offset: 0 }], warnings: [] };
  expect(formatted('Read', response, format)).toBe(`{"records":[{${members}}],"warnings":[]}\n`);
});

function formatted(call: string, response: object, format: Format): string {
  const line = formatResponse(jsonMethod(call).response, response, format);
  expect(isUtf8(line)).toBe(true);
  return Buffer.from(line).toString();
}

/** What `JSON.stringify` makes of the message, field by field. */
function expected({ fields }: Schema, message: object, format: Format): string {
  const members = fields.flatMap(({ name, type, isValue }) => {
    const textOf = (value): string => {
      if (Array.isArray(value)) return `[${value.map(textOf)}]`;
      if (typeof type === 'object') return expected(type, value, format);
      if (type === 'int64' && format === 'base64') return `"${value}"`;
      return JSON.stringify(type === 'string' ? value.toWellFormed() : value);
    };
    if (message[name] === undefined) return [];
    if (type !== 'bytes') return `"${name}":${textOf(message[name])}`;
    const bytes = Buffer.from(message[name]);
    if (format === 'base64') return `"${name}":"${bytes.toString('base64')}"`;
    const asJson = isValue && format === 'json';
    if (!(asJson ? JsonReader.isJson(bytes) : isUtf8(bytes)))
      return `"${name}Base64":"${bytes.toString('base64')}"`;
    return `"${name}":${asJson ? `${bytes}`.replace(/[\r\n]/g, '') : JSON.stringify(`${bytes}`)}`;
  });
  return `{${members}}`;
}

const texts = fc.oneof(
  fc.string({ unit: 'binary' }),
  fc.string({
    unit: fc.constantFrom(...'a"\\/\0\b\t\n\r\x1f\x7f\x80é\u2028\ufeff😀', '\ud83d', '\ude00'),
  }),
);
const SCALARS = {
  string: texts,
  bool: fc.boolean(),
  int32: fc.integer(),
  int64: fc.oneof(
    fc.maxSafeInteger(),
    fc
      .tuple(fc.nat(15), fc.integer({ min: -1, max: 1 }))
      .map(([power, step]) => 10 ** power + step),
  ),
  bytes: fc.oneof(
    fc.uint8Array(),
    fc
      .oneof(
        texts,
        fc.json(),
        fc.jsonValue().map((value) => JSON.stringify(value, null, '\r\t ')),
      )
      .map((text) => Buffer.from(text)),
  ),
};

function messages({ fields, defaults }: Schema): fc.Arbitrary<object> {
  const members = fields.map(({ name, type, isRepeated }) => {
    const one: fc.Arbitrary<unknown> = typeof type === 'object' ? messages(type) : SCALARS[type];
    if (isRepeated) return [name, fc.array(one, { maxLength: 3 })];
    return [name, defaults[name] === undefined ? fc.option(one, { nil: undefined }) : one];
  });
  return fc.record(Object.fromEntries(members));
}

test.for(['Send', 'Append', 'Read', 'Consume', 'Take'])(
  'a response of %s is what JSON.stringify writes, also after a trip through protobuf',
  async (call) => {
    const { response: schema, method } = jsonMethod(call);
    const { encode, decode } = method.response;
    const property = fc.property(
      messages(schema),
      fc.constantFrom(...FORMATS),
      (message, format) => {
        const line = formatted(call, message, format);
        expect(line).toBe(`${expected(schema, message, format)}\n`);
        expect(line).toMatch(/^[^\r\n]+\n$/);
        JSON.parse(line);
        // Only warnings may quote what is not well-formed, and protobufjs has its own way with that.
        if (call !== 'Append') expect(formatted(call, decode(encode(message)), format)).toBe(line);
      },
    );
    await fc.assert(property, { seed: 1, numRuns: 300 });
  },
);

test('a response may outgrow the memory of the writer, and the next one does not change it', () => {
  const { response: schema } = jsonMethod('Read');
  const response = { records: [{ value: Buffer.alloc(2 ** 20, '\0a') }], cursor: 'c' };
  const lines = [response, response, {}].map((each) => formatResponse(schema, each, 'text'));
  for (const line of lines.slice(0, 2))
    expect(`${Buffer.from(line)}` === `${expected(schema, response, 'text')}\n`).toBe(true);
});
