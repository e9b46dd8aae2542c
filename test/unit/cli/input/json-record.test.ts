import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { recordFields } from '../../../../src/base/codec/record-text.ts';
import { parseJsonRecord } from '../../../../src/cli/input/json-record.ts';

const parse = (text: string) => parseJsonRecord(Buffer.from(text));

test('what consume prints is read as the record that it was', async () => {
  const bytes = fc.option(
    fc.oneof(
      fc.uint8Array({ maxLength: 40 }),
      fc.string({ unit: 'binary' }).map((text) => Buffer.from(text)),
    ),
  );
  const headers = fc.array(fc.record({ key: fc.string({ unit: 'grapheme' }), value: bytes }));
  const record = fc.record({ key: bytes, value: bytes, headers, timestampMs: fc.maxSafeNat() });
  const plain = (value: unknown) =>
    JSON.stringify(value, (_, part) =>
      part?.type === 'Buffer' || part instanceof Uint8Array ? [...(part.data ?? part)] : part,
    );
  await fc.assert(
    fc.property(record, (stored) => {
      const line = JSON.stringify({ partition: 1, ...recordFields({ offset: 7, ...stored }) });
      const { key, value, headers, timestampMs } = parse(line);
      expect(plain({ key, value, headers, timestampMs })).toBe(plain(stored));
    }),
  );
});

test('each number keeps its digits, wherever it stands', async () => {
  const number = fc.stringMatching(/^-?(0|[1-9]\d{0,20})(\.\d{1,20})?([eE][+-]?\d{1,3})?$/);
  const space = fc.constantFrom('', ' ', '\t ');
  const value = fc.constantFrom('N', '[N]', '[1,N,"1.50 "]', '{"a":N}', '{"a":{"b":N,"c":0.5}}');
  await fc.assert(
    fc.property(value, number, space, space, (shape, digits, before, after) => {
      const line = `{"value":${shape.replace('N', before + digits + after)}}`;
      expect(String(parse(line).value)).toBe(shape.replace('N', digits));
    }),
    { numRuns: 2_000 },
  );
});

test('only the value must be there', () => {
  expect(parse('{"value":"v"}')).toEqual({ key: null, value: Buffer.from('v'), headers: [] });
  expect(parse(' {"key":"k","value":null}\r')).toMatchObject({ value: null });
});

test('what people type is stored as they mean it, with all digits', () => {
  const line = '{"key":12345678901234567890,"value":{"a":[1.10,true]},"headers":{"h":"v","n":7}}';
  const { key, value, headers } = parse(line);
  expect([key, value, ...headers.map((header) => header.value)].map(String)).toEqual([
    ...['12345678901234567890', '{"a":[1.10,true]}', 'v', '7'],
  ]);
  for (const time of ['"1970-01-02T01:00:00+01:00"', '"1970-01-02"', '8.64e7']) {
    expect(parse(`{"value":0,"timestamp":${time}}`).timestampMs).toBe(86_400_000);
  }
});

test.each([
  ['hello', /^is not JSON: /],
  ['', /^is not JSON: /],
  ['["v"]', 'is not a JSON object such as {"key":"k","value":"v"}'],
  ['null', 'is not a JSON object such as {"key":"k","value":"v"}'],
  ['{"key":"k"}', 'has no value; null deletes the key'],
  ['{"value":"v","header":[]}', /^has the unknown field "header"; known are partition, offset, /],
  ['{"value":"\\ud800"}', /^has a value with half of a surrogate pair/],
  ['{"value":"v","valueBase64":"dg=="}', 'has both value and valueBase64'],
  ['{"valueBase64":"d!g="}', 'has a valueBase64 that is not base64'],
  ['{"valueBase64":null}', 'has a valueBase64 that is not base64'],
  ['{"value":"v","headers":1.0}', /^has headers that are not an object/],
  ['{"value":"v","headers":[{"key":"h"}]}', /^has a header that is not like /],
  ['{"value":"v","headers":[{"key":"h","value":"v","x":1}]}', /^has the unknown field "x"/],
  ['{"value":"v","timestamp":"now"}', /^has a timestamp that is not a whole number/],
  ['{"value":"v","timestamp":"2026-01-31 12:00:00"}', /with a zone .*: "2026-01-31 12:00:00"$/],
  ['{"value":"v","timestamp":-1}', /^has a timestamp that is not a whole number/],
])('%s', (line, message) => {
  expect(() => parse(line)).toThrow(message);
});

test('what is not UTF-8 is not changed into something else', () => {
  const line = Buffer.concat([Buffer.from('{"value":"'), Buffer.of(0xff), Buffer.from('"}')]);
  expect(() => parseJsonRecord(line)).toThrow('is not UTF-8');
});
