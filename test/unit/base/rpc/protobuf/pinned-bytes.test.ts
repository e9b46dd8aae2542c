import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { hotMessages, written } from '../../../../support/hot-messages.ts';

const samples = readFileSync(
  new URL('../../../../fixtures/hot-messages.jsonl', import.meta.url),
  'utf8',
)
  .trim()
  .split('\n')
  .map((line) => JSON.parse(line));

test.each(samples)('a $name has the bytes that running peers expect', ({ name, fields, hex }) => {
  const { type, codec } = hotMessages[name]!;
  const message = codec.decode(written(type, fields));
  expect(Buffer.from(codec.encode(message)).toString('hex')).toBe(hex);
  expect(codec.decode(new Uint8Array(Buffer.from(hex, 'hex')))).toEqual(message);
});

test('each message with a generated codec has a sample', () => {
  expect([...new Set(samples.map(({ name }) => name))]).toEqual(Object.keys(hotMessages));
});
