import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { JsonReader } from '../../../../src/api/http/json-reader.ts';
import { MAX_ENTRIES, parseRequest } from '../../../../src/api/http/json-requests.ts';
import { formatResponse } from '../../../../src/api/http/json-responses.ts';
import type { Format } from '../../../../src/api/http/json-schema.ts';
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
  expect(formatResponse(jsonMethod('Read').response, response, format)).toBe(
    `{"records":[{${members}}],"warnings":[]}`,
  );
});
