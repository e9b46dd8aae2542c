import { promisify } from 'node:util';
// A namespace import, as Node before 22.15 has no zstd.
import * as zlib from 'node:zlib';
import type { Compressor } from './ports.ts';

/** Less than this takes under a millisecond, which is not worth a turn of the event loop. */
const MIN_THREAD_BYTES = 16 * 1024;

export const nodeCompressor: Compressor = {
  async compress(codec, bytes) {
    if (bytes.length < MIN_THREAD_BYTES)
      return codec === 'gzip' ? zlib.gzipSync(bytes) : zlib.zstdCompressSync(bytes);
    // Each chunk of output costs a turn.
    const options = { chunkSize: bytes.length >>> 1 };
    return codec === 'gzip'
      ? await promisify(zlib.gzip)(bytes, options)
      : await promisify(zlib.zstdCompress)(bytes, options);
  },
};
