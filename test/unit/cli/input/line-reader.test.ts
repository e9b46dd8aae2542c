import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { LineReader } from '../../../../src/cli/input/line-reader.ts';

/** All lines of `chunks`, with the number that each had. */
function read(chunks: readonly Uint8Array[], more: object = {}): [number, Buffer][] {
  const reader = new LineReader({
    maxLineBytes: 1000,
    keepsReturns: true,
    onTooLong: expect.unreachable,
    ...more,
  });
  const found: [number, Buffer][] = [];
  const take = (line: Uint8Array) => found.push([reader.lineNumber, Buffer.from(line)]);
  for (const chunk of chunks) for (const line of reader.lines(chunk)) take(line);
  const last = reader.end();
  if (last !== undefined) take(last);
  return found;
}

const texts = (...chunks: string[]): string[] =>
  read(chunks.map((chunk) => Buffer.from(chunk))).map(([, line]) => line.toString('latin1'));

test('lines are the same however the bytes are cut into chunks', async () => {
  const byte = fc.oneof(fc.constant(0x0a), fc.nat(255));
  await fc.assert(
    fc.property(fc.array(byte), fc.array(fc.nat(20)), (bytes, sizes) => {
      const input = Uint8Array.from(bytes);
      const chunks: Uint8Array[] = [];
      let start = 0;
      for (const size of sizes) {
        chunks.push(input.subarray(start, start + size));
        start += size;
      }
      chunks.push(input.subarray(start));
      const parts = Buffer.from(input).toString('latin1').split('\n');
      // Nothing after the last line feed is no line.
      if (parts.at(-1) === '') parts.pop();
      const lines = read(chunks);
      expect(lines.map(([, line]) => line.toString('latin1'))).toEqual(parts);
      expect(lines.map(([number]) => number)).toEqual(parts.map((_, i) => i + 1));
    }),
  );
});

test('an empty input has no line, and an empty line is one', () => {
  expect(texts()).toEqual([]);
  expect(texts('')).toEqual([]);
  expect(texts('\n')).toEqual(['']);
  expect(texts('a\n\nb\n')).toEqual(['a', '', 'b']);
});

test('the last line counts without a line feed', () => {
  expect(texts('a\nb')).toEqual(['a', 'b']);
  expect(texts('a\n', 'b')).toEqual(['a', 'b']);
});

test('a carriage return ends a line, alone or with a line feed, unless it is kept', () => {
  const chunks = ['a\r', '\n\rb\r\n\r\nc\r'].map((chunk) => Buffer.from(chunk));
  const textsBy = (keepsReturns: boolean) =>
    read(chunks, { keepsReturns }).map(([, line]) => line.toString());
  expect(textsBy(true)).toEqual(['a\r', '\rb\r', '\r', 'c\r']);
  expect(textsBy(false)).toEqual(['a', '', 'b', '', 'c']);
});

test('the lines are the same however the input is cut', async () => {
  const piece = fc.string({ unit: fc.constantFrom('a', '\r', '\n'), maxLength: 4 });
  await fc.assert(
    fc.property(fc.array(piece), (pieces) => {
      const chunks = pieces.map((each) => Buffer.from(each));
      const lines = pieces.join('').split(/\r\n|\r|\n/);
      if (lines.at(-1) === '') lines.pop();
      expect(read(chunks, { keepsReturns: false }).map(([, line]) => `${line}`)).toEqual(lines);
    }),
  );
});

test('a line does not change when later chunks are read', () => {
  const reader = new LineReader({
    maxLineBytes: 100,
    keepsReturns: false,
    onTooLong: expect.unreachable,
  });
  const lines = ['ab', 'cd\n', 'ef', 'gh\n'].flatMap((chunk) => [
    ...reader.lines(Buffer.from(chunk)),
  ]);
  expect(lines.map((line) => Buffer.from(line).toString())).toEqual(['abcd', 'efgh']);
});

test('lines that are too long are told and left out, however they arrive', () => {
  for (const size of [1, 3, 100]) {
    const tooLong: number[] = [];
    const input = Buffer.from('1234\n5\n12345\n123456789\n6\n1234567');
    const chunks: Buffer[] = [];
    for (let at = 0; at < input.length; at += size) chunks.push(input.subarray(at, at + size));
    const lines = read(chunks, {
      maxLineBytes: 4,
      onTooLong: (line: number) => tooLong.push(line),
    });
    expect(lines.map(([number, line]) => `${number}: ${line}`)).toEqual([
      '1: 1234',
      '2: 5',
      '5: 6',
    ]);
    expect(tooLong).toEqual([3, 4, 6]);
  }
});
