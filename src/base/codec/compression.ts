import { createRequire } from 'node:module';
import zlib from 'node:zlib';
import {
  DecompressedTooLargeError,
  LARGE_OUTPUT_BYTES,
  reserveLargeOutput,
} from './bounded-output.ts';
import { makeRoom, noteGarbage } from './garbage.ts';
import { decodeLz4Frame } from './lz4-frame.ts';
import { CorruptError } from './reader.ts';
import { decodeSnappy, encodeXerialSnappy } from './snappy.ts';

/** The compression types of record batches, with Kafka's numbers. */
export const Compression = { none: 0, gzip: 1, snappy: 2, lz4: 3, zstd: 4 } as const;
export type Compression = (typeof Compression)[keyof typeof Compression];
/** How batches are compressed: `none`, `gzip`, `snappy`, `lz4` or `zstd`. */
export type CompressionName = keyof typeof Compression;

const names = Object.keys(Compression) as CompressionName[];

/** Whether `Compression` has the number. A batch header could contain others. */
export const isCompression = (id: number): id is Compression => id in names;

export const compressionName = (id: Compression): CompressionName => names[id]!;

export const compressionByName = (name: string): Compression | undefined =>
  Object.hasOwn(Compression, name) ? Compression[name as CompressionName] : undefined;

/** The codec for a topic's `compression.type`; undefined if producers choose. */
export const codecOfTopic = (type = 'producer'): Compression | undefined =>
  type === 'uncompressed' ? Compression.none : compressionByName(type);

const usable: boolean[] = [];

/** Some runtimes lack zstd, and a bundle may lack the WebAssembly package. */
export function canCompress(type: Compression): boolean {
  try {
    usable[type] ??= compress(type, Uint8Array.of(0)).length > 0;
  } catch {
    usable[type] = false;
  }
  return usable[type];
}

/**
 * Compresses in the format of Kafka's Java client: gzip, xerial snappy, an LZ4 frame of independent
 * blocks of up to 4 MiB, or a zstd frame. `none` returns `bytes` itself.
 */
export function compress(type: Compression, bytes: Uint8Array): Uint8Array {
  switch (type) {
    case Compression.none:
      return bytes;
    case Compression.gzip:
      return zlib.gzipSync(bytes);
    case Compression.snappy:
      return encodeXerialSnappy(bytes, wasm().snappyCompress);
    case Compression.lz4:
      return bytes.length === 0 ? emptyLz4Frame : wasm().lz4Compress(bytes);
    case Compression.zstd:
      return zlib.zstdCompressSync(bytes);
  }
}

/**
 * Decompresses one block; `none` returns `bytes` itself. `type` comes from a client and may be
 * unknown. Throws `CorruptError` for malformed data, and `DecompressedTooLargeError` beyond
 * `maxBytes`. Memory is limited by `maxBytes` and follows the real content, never the size that a
 * header claims.
 */
export function decompress(type: number, bytes: Uint8Array, maxBytes: number): Uint8Array {
  makeRoom();
  try {
    const content = decode(type, bytes, maxBytes);
    if (content !== bytes) noteGarbage(content.length);
    return content;
  } catch (error) {
    noteGarbage(maxBytes);
    throw error;
  }
}

function decode(type: number, bytes: Uint8Array, maxBytes: number): Uint8Array {
  switch (type) {
    case Compression.none:
      if (bytes.length > maxBytes) throw new DecompressedTooLargeError(maxBytes);
      return bytes;
    case Compression.gzip:
      return inflate(zlib.gunzipSync, bytes, maxBytes);
    case Compression.snappy:
      return decodeSnappy(bytes, maxBytes);
    case Compression.lz4:
      return decodeLz4Frame(bytes, maxBytes);
    case Compression.zstd:
      return inflate(zlib.zstdDecompressSync, bytes, maxBytes);
    default:
      throw new CorruptError(`compression ${type} is unknown; 0 to 4 are known`);
  }
}

type ZlibDecoder = (
  bytes: Uint8Array,
  options: { readonly maxOutputLength: number; readonly chunkSize: number },
) => Uint8Array;

/**
 * The size of the decoder's output chunks, in proportion to the input. zlib's default of 16 KiB
 * costs a third more time.
 */
const chunkSizeFor = (bytes: Uint8Array): number =>
  Math.min(Math.max(bytes.length * 4, 16 * 1024), 1024 * 1024);

function inflate(decode: ZlibDecoder, bytes: Uint8Array, maxBytes: number): Uint8Array {
  try {
    return inflateInChunks(
      decode,
      bytes,
      Math.min(maxBytes, LARGE_OUTPUT_BYTES),
      chunkSizeFor(bytes),
    );
  } catch (error) {
    if (maxBytes <= LARGE_OUTPUT_BYTES || !(error instanceof DecompressedTooLargeError))
      throw error;
    // With one byte to spare, zlib needs no second chunk to find the end.
    return inflateInChunks(decode, bytes, maxBytes, reserveLargeOutput(maxBytes) + 1);
  }
}

function inflateInChunks(
  decode: ZlibDecoder,
  bytes: Uint8Array,
  maxBytes: number,
  chunkSize: number,
): Uint8Array {
  let content: Uint8Array;
  try {
    // zlib accepts no limit of 0. High zstd levels claim a window of up to 128 MiB for any content.
    // The output memory is reserved, but only used as far as there is content.
    content = decode(bytes, {
      maxOutputLength: Math.max(maxBytes, 1),
      chunkSize,
    });
  } catch (cause) {
    const code = (cause as NodeJS.ErrnoException).code ?? '';
    if (code === 'ERR_BUFFER_TOO_LARGE') throw new DecompressedTooLargeError(maxBytes, { cause });
    if (!code.startsWith('Z')) throw cause;
    throw new CorruptError('a compressed block is malformed', { cause });
  }
  if (content.length > maxBytes) throw new DecompressedTooLargeError(maxBytes);
  // A plain `Uint8Array`, so that all codecs return the same type. The `slice` of a `Buffer` does
  // not copy.
  return new Uint8Array(content.buffer, content.byteOffset, content.length);
}

/**
 * The LZ4 frame of empty input. The WebAssembly package writes the same bytes, but fails for empty
 * input once its memory has grown.
 */
// biome-ignore format: fields of the frame
const emptyLz4Frame = Uint8Array.of(
  0x04, 0x22, 0x4d, 0x18, 0x60, 0x40, 0x82, 0, 0, 0, 0);

interface WasmCodecs {
  readonly lz4Compress: (bytes: Uint8Array) => Uint8Array;
  readonly snappyCompress: (bytes: Uint8Array) => Uint8Array;
}

let loaded: WasmCodecs | undefined;

/** Loaded at the first use, as most processes never compress with lz4 or snappy. */
function wasm(): WasmCodecs {
  loaded ??= createRequire(import.meta.url)('@platformatic/wasm-utils') as WasmCodecs;
  return loaded;
}
