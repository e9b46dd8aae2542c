import { BoundedOutput } from './bounded-output.ts';
import { ByteReader, CorruptError } from './reader.ts';
import { ByteWriter } from './writer.ts';

/**
 * Snappy as Kafka's clients write it. Most write the raw format: the length of the content as a
 * varint, then elements, each begun by a tag byte whose low two bits say what follows:
 *
 *     00  literal: length - 1 in the high 6 bits, or in the next 1 to 4 bytes if those say 60 to 63
 *     01  copy of 4 to 11 bytes: length - 4 in bits 2-4, distance in bits 5-7 and the next byte
 *     10  copy of 1 to 64 bytes: length - 1 in the high 6 bits, distance u16, little-endian
 *     11  the same with a distance of 32 bits
 *
 * Java writes the framing of xerial's snappy-java around it, big-endian:
 *
 *     82 53 4e 41 50 50 59 00, version i32, oldest version that can read it i32,
 *     then chunks: length i32, raw snappy
 *
 * Raw snappy never begins with these bytes: they would be a copy before any output.
 */
const XERIAL_MAGIC = Uint8Array.of(0x82, 0x53, 0x4e, 0x41, 0x50, 0x50, 0x59, 0x00);
const XERIAL_VERSION = 1;
/** The size of snappy-java's chunks. */
const XERIAL_CHUNK_BYTES = 32 * 1024;

/** Decodes raw and xerial snappy. Throws `DecompressedTooLargeError` or `CorruptError`. */
export function decodeSnappy(input: Uint8Array, maxBytes: number): Uint8Array {
  const reader = new ByteReader(input);
  const output = new BoundedOutput(input, maxBytes);
  if (!isXerial(input)) {
    decodeRaw(reader, input.length, output);
    return output.toBytes();
  }
  // The versions are ignored. Only version 1 exists, and the chunks can be read without them.
  reader.skip(XERIAL_MAGIC.length + 8);
  while (reader.remaining > 0) decodeRaw(reader, reader.int32(), output);
  return output.toBytes();
}

/** Writes `content` in the format of snappy-java. `compressRaw` compresses one chunk. */
export function encodeXerialSnappy(
  content: Uint8Array,
  compressRaw: (chunk: Uint8Array) => Uint8Array,
): Uint8Array {
  const writer = new ByteWriter((content.length >>> 1) + 64);
  writer.bytes(XERIAL_MAGIC);
  writer.int32(XERIAL_VERSION);
  writer.int32(XERIAL_VERSION);
  for (let at = 0; at < content.length; at += XERIAL_CHUNK_BYTES) {
    const chunk = compressRaw(content.subarray(at, at + XERIAL_CHUNK_BYTES));
    writer.int32(chunk.length);
    writer.bytes(chunk);
  }
  return writer.toBytes();
}

function isXerial(input: Uint8Array): boolean {
  for (let i = 0; i < XERIAL_MAGIC.length; i++) if (input[i] !== XERIAL_MAGIC[i]) return false;
  return true;
}

/** Appends the content of one raw block. Its copies may not reach back beyond its start. */
function decodeRaw(reader: ByteReader, size: number, output: BoundedOutput): void {
  const block = new ByteReader(reader.view(size));
  // The claimed length is only compared at the end, so nothing is allocated for it.
  const claimed = block.uvarint();
  const start = output.length;
  decodeElements(reader.bytes, reader.position - block.remaining, reader.position, output);
  if (output.length - start !== claimed) {
    throw new CorruptError(`snappy claims ${claimed} bytes and holds ${output.length - start}`);
  }
}

/** Hot path: nothing is allocated for an element. */
function decodeElements(
  input: Uint8Array,
  start: number,
  end: number,
  output: BoundedOutput,
): void {
  const windowStart = output.length;
  for (let at = start; at < end;) {
    const tag = input[at++]!;
    const kind = tag & 3;
    const count = (tag >>> 2) + 1;
    const fieldBytes = kind === 0 ? Math.max(0, count - 60) : 1 << (kind - 1);
    if (fieldBytes > end - at) throw new CorruptError('snappy ends within an element');
    const field = littleEndian(input, at, fieldBytes);
    at += fieldBytes;
    if (kind === 0) {
      const literals = count > 60 ? field + 1 : count;
      if (literals > end - at) throw new CorruptError('snappy ends within a literal');
      output.literal(at, literals);
      at += literals;
    } else {
      const distance = kind === 1 ? ((tag >>> 5) << 8) | field : field;
      output.repeat(distance, kind === 1 ? ((tag >>> 2) & 7) + 4 : count, windowStart);
    }
  }
}

function littleEndian(input: Uint8Array, at: number, bytes: number): number {
  let value = 0;
  for (let i = 0; i < bytes; i++) value |= input[at + i]! << (8 * i);
  return value >>> 0;
}
