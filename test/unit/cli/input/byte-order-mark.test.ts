import { expect, test } from 'vitest';
import { withoutMark } from '../../../../src/cli/input/byte-order-mark.ts';

async function* pieces(bytes, size) {
  for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
}

async function textOf(bytes, size) {
  const chunks = [];
  for await (const chunk of withoutMark(pieces(bytes, size))) chunks.push(chunk);
  return Buffer.concat(chunks).toString();
}

test.each([1, 2, 3, 100])(
  'a text is the same with a mark and without one, %i bytes at a time',
  async (size) => {
    for (const text of ['', 'a', 'ab\n', 'abc\ndef']) {
      expect(await textOf(Buffer.from(text), size)).toBe(text);
      expect(await textOf(Buffer.from(`\ufeff${text}`), size)).toBe(text);
    }
    // Only the first counts.
    expect(await textOf(Buffer.from('a\ufeff'), size)).toBe('a\ufeff');
  },
);

test('UTF-16 is refused with what helps', async () => {
  const little = Buffer.from('\ufeffen:hello\n', 'utf16le');
  for (const bytes of [little, Buffer.from(little).swap16()]) {
    await expect(textOf(bytes, 1)).rejects.toThrow('iconv -f UTF-16 -t UTF-8');
  }
});
