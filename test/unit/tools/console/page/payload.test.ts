import { expect, test } from 'vitest';
import {
  hexDump,
  jsonTokens,
  schemaLabel,
  textOf,
} from '../../../../../src/tools/console/page/payload.ts';

const payload = (bytes: Buffer, size = bytes.length) => ({
  base64: bytes.toString('base64'),
  size,
});

test('tells text from bytes, also where an excerpt ends inside a character', () => {
  const cut = Buffer.from('aü').subarray(0, 2);
  expect(textOf(payload(cut, 3))).toBe('a');
  expect(textOf(payload(cut))).toBeUndefined();
  expect(textOf(payload(Buffer.of(0, 0, 0, 7)))).toBeUndefined();
  expect(textOf(payload(Buffer.from('日本\n')))).toBe('日本\n');
  expect(hexDump(Buffer.from('A\0'))).toMatch(/^000000 {2}41 00 +A\.$/);
});

test('indents JSON and changes nothing else', () => {
  expect(jsonTokens('{"2":1.50,"1":[],"1":"\\",{"}')!.join('')).toBe(
    '{\n  "2": 1.50,\n  "1": [],\n  "1": "\\",{"\n}',
  );
  expect(jsonTokens('{"a":')).toBeUndefined();
});

test('only the wire format of a schema registry is labelled with an id', () => {
  const labelOf = (hex: string) => schemaLabel(Buffer.from(hex, 'hex'));
  expect(labelOf('00000186a1f4')).toBe('schema id 100001 · ');
  for (const other of ['', '00000001', '0000000000000007', '0100000007', '00ff000007'])
    expect(labelOf(other)).toBe('');
});
