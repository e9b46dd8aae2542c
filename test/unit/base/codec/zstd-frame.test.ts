import { constants, zstdCompressSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { isOneZstdFrame } from '../../../../src/base/codec/zstd-frame.ts';

const { ZSTD_c_checksumFlag, ZSTD_c_contentSizeFlag } = constants;

test.for([0, 5, 300, 400_000, 3_000_000])('finds the end of a frame of %i bytes', (size) => {
  for (const fill of ['x', 'some words'])
    for (const params of [{}, { [ZSTD_c_checksumFlag]: 1 }, { [ZSTD_c_contentSizeFlag]: 0 }]) {
      const frame = zstdCompressSync(Buffer.alloc(size, fill), { params });
      const inputs = [frame, frame.subarray(0, -1), Buffer.concat([frame, Buffer.alloc(1)])];
      expect(inputs.map(isOneZstdFrame)).toEqual([true, false, false]);
    }
});
