import { createRequire } from 'node:module';

type Crc32c = (bytes: Uint8Array, seed: number) => number;

/** The Castagnoli polynomial, bits reversed. */
const POLYNOMIAL = 0x82f63b78;
/** For fewer bytes a native call costs more than it saves (about 120 ns for each call). */
const NATIVE_FROM_BYTES = 256;
/** Up to here, loading native code costs more than it saves. */
const FEW_BYTES = 256 * 1024;

const tables = makeTables();
/** Null if the package is not installed. */
let native: Crc32c | null | undefined;
let bytesUntilNative = Number.POSITIVE_INFINITY;

/**
 * CRC-32C (RFC 3720 B.4) as an unsigned number. `seed` is the checksum of the bytes before:
 * `crc32c(b, crc32c(a))` is the checksum of `a` followed by `b`.
 */
export function crc32c(bytes: Uint8Array, seed = 0): number {
  return nativeFor(bytes.length)?.(bytes, seed) ?? slicedCrc32c(bytes, 0, bytes.length, seed);
}

/** As `crc32c` of a subarray, which costs as much to make as a short checksum does. */
export function crc32cOfRange(bytes: Uint8Array, from: number, end: number): number {
  return (
    nativeFor(end - from)?.(new Uint8Array(bytes.buffer, bytes.byteOffset + from, end - from), 0) ??
    slicedCrc32c(bytes, from, end, 0)
  );
}

/**
 * Makes `crc32c` use the processor's instruction, in the whole process. The results stay the same.
 * Returns false if the optional package is not installed for this platform; everything works
 * without it. The first call loads native code, which takes about 10 ms.
 */
export function useNativeCrc32c(): boolean {
  if (native === undefined) native = loadNative();
  return native !== null;
}

/** Like `useNativeCrc32c`, but a program that checks only a few bytes never loads it. */
export function useNativeCrc32cSoon(): void {
  bytesUntilNative = Math.min(bytesUntilNative, FEW_BYTES);
}

function nativeFor(length: number): Crc32c | null | undefined {
  if (length < NATIVE_FROM_BYTES) return undefined;
  if (native === undefined) {
    bytesUntilNative -= length;
    if (bytesUntilNative < 0) useNativeCrc32c();
  }
  return native;
}

function loadNative(): Crc32c | null {
  try {
    return createRequire(import.meta.url)('@node-rs/crc32').crc32c as Crc32c;
  } catch {
    return null;
  }
}

/**
 * Handles sixteen bytes in each step (slicing-by-16). Table k has the checksum of a byte that is
 * followed by k zero bytes. Hot path: only 32-bit integers.
 */
function slicedCrc32c(bytes: Uint8Array, from: number, end: number, seed: number): number {
  const table = tables;
  let crc = ~seed;
  let at = from;
  for (; at + 16 <= end; at += 16) {
    crc =
      table[0xf00 + ((bytes[at]! ^ crc) & 0xff)]! ^
      table[0xe00 + ((bytes[at + 1]! ^ (crc >>> 8)) & 0xff)]! ^
      table[0xd00 + ((bytes[at + 2]! ^ (crc >>> 16)) & 0xff)]! ^
      table[0xc00 + ((bytes[at + 3]! ^ (crc >>> 24)) & 0xff)]! ^
      table[0xb00 + bytes[at + 4]!]! ^
      table[0xa00 + bytes[at + 5]!]! ^
      table[0x900 + bytes[at + 6]!]! ^
      table[0x800 + bytes[at + 7]!]! ^
      table[0x700 + bytes[at + 8]!]! ^
      table[0x600 + bytes[at + 9]!]! ^
      table[0x500 + bytes[at + 10]!]! ^
      table[0x400 + bytes[at + 11]!]! ^
      table[0x300 + bytes[at + 12]!]! ^
      table[0x200 + bytes[at + 13]!]! ^
      table[0x100 + bytes[at + 14]!]! ^
      table[bytes[at + 15]!]!;
  }
  for (; at < end; at++) crc = (crc >>> 8) ^ table[(crc ^ bytes[at]!) & 0xff]!;
  return ~crc >>> 0;
}

/** Sixteen tables of 256 entries, one after another. */
function makeTables(): Int32Array {
  const made = new Int32Array(16 * 256);
  for (let byte = 0; byte < 256; byte++) {
    let crc = byte;
    for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (crc & 1 ? POLYNOMIAL : 0);
    made[byte] = crc;
  }
  for (let at = 256; at < made.length; at++) {
    const shorter = made[at - 256]!;
    made[at] = (shorter >>> 8) ^ made[shorter & 0xff]!;
  }
  return made;
}
