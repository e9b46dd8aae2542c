import { expect, test } from 'vitest';
import { Compression, decompress } from '../../../src/codec/compression.ts';
import { nodeCompressor } from '../../../src/env/node-compressor.ts';

test.for(['gzip', 'zstd'] as const)('%s round-trips small and large inputs', async (codec) => {
  for (const size of [0, 100, 100_000]) {
    const bytes = Buffer.alloc(size, 'varve');
    const packed = await nodeCompressor.compress(codec, bytes);
    expect(bytes.equals(decompress(Compression[codec], packed, size))).toBe(true);
  }
});
