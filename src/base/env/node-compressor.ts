import { promisify } from 'node:util';
import zlib from 'node:zlib';
import type { Compressor } from './ports.ts';

/** Less than this takes under a millisecond, which is not worth a turn of the event loop. */
const MIN_THREAD_BYTES = 16 * 1024;

export const nodeCompressor: Compressor = {
  async compress(codec, bytes) {
    if (bytes.length < MIN_THREAD_BYTES)
      return codec === 'gzip' ? zlib.gzipSync(bytes) : zlib.zstdCompressSync(bytes);
    // Each chunk of output costs a turn.
    const options = { chunkSize: bytes.length >>> 1 };
    if (codec === 'gzip') return await promisify(zlib.gzip)(bytes, options);
    // Old kafka-python reads at most 1 MiB from a frame that does not state its size.
    const sized = { ...options, pledgedSrcSize: bytes.length };
    return await promisify(zlib.zstdCompress)(bytes, sized);
  },
};
