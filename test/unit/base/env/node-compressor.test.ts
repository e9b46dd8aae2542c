import { expect, test } from 'vitest';
import { Compression, decompress } from '../../../../src/base/codec/compression.ts';
import { nodeCompressor } from '../../../../src/base/env/node-compressor.ts';

test.for(['gzip', 'zstd'] as const)('%s round-trips small and large inputs', async (codec) => {
  for (const size of [0, 100, 100_000]) {
    const bytes = Buffer.alloc(size, 'varve');
    const packed = await nodeCompressor.compress(codec, bytes);
    expect(bytes.equals(decompress(Compression[codec], packed, size))).toBe(true);
  }
});

test('a large zstd frame states the size of its content', async () => {
  const frame = Buffer.from(
    await nodeCompressor.compress('zstd', Buffer.alloc(1_500_000, 'varve')),
  );
  // These flags mean a size of four bytes, and no window before it.
  expect([frame[4], frame.readUInt32LE(5)]).toEqual([0xa0, 1_500_000]);
});
