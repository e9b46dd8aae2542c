import { expect, test } from 'vitest';
import { utf8Input } from '../../../../src/cli/input/utf8-input.ts';

async function* pieces(bytes, size) {
  for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
}

async function textOf(bytes, size) {
  const chunks = [];
  for await (const chunk of utf8Input(pieces(bytes, size))) chunks.push(chunk);
  return Buffer.concat(chunks).toString();
}

function utf16(text) {
  const little = Buffer.from(`\ufeff${text}`, 'utf16le');
  return [little, Buffer.from(little).swap16()];
}

test.each([1, 2, 3, 100])(
  'a text is the same with a mark and without one, %i bytes at a time',
  async (size) => {
    for (const text of ['', 'a', 'ab\n', 'é', 'abc\nZoë 🍌']) {
      expect(await textOf(Buffer.from(text), size)).toBe(text);
      expect(await textOf(Buffer.from(`\ufeff${text}`), size)).toBe(text);
      for (const bytes of utf16(text)) expect(await textOf(bytes, size)).toBe(text);
    }
    // Only the first counts.
    expect(await textOf(Buffer.from('a\ufeff'), size)).toBe('a\ufeff');
  },
);

test('bytes that are no text pass as they are', async () => {
  const bytes = Buffer.of(0xef, 0xbb, 0xff, 0xfe, 0, 0x80);
  expect(Buffer.concat(await Array.fromAsync(utf8Input(pieces(bytes, 1))))).toEqual(bytes);
});

test('UTF-16 that is cut off or has half a character is refused', async () => {
  for (const bytes of [...utf16('ab').map((each) => each.subarray(0, -1)), ...utf16('a\ud800b')])
    await expect(textOf(bytes, 1)).rejects.toThrow('not valid UTF-16');
});
