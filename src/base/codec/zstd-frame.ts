/**
 * A zstd frame, little-endian:
 *
 *     frame   magic u32, flags u8, [window u8], [dictionary id], [content size], blocks...,
 *             [checksum u32]
 *     flags   7-6 width of the content size | 5 no window | 2 checksum | 1-0 width of the id
 *     block   header u24 (23-3 size | 2-1 type | 0 last), data
 */
const FLAGS_AT = 4;
const BLOCK_HEADER_BYTES = 3;
/** Such a block has one byte, and its size says how often that is repeated. */
const RUN = 1;

/** Whether the first frame ends exactly where `bytes` do. It reads only headers, and checks none. */
export function isOneZstdFrame(bytes: Uint8Array): boolean {
  const flags = bytes[FLAGS_AT] ?? 0;
  const windowBytes = flags & 0x20 ? 0 : 1;
  const idBytes = (1 << (flags & 3)) >>> 1;
  const sizeBytes = flags >>> 6 === 0 ? 1 - windowBytes : 1 << (flags >>> 6);
  const end = bytes.length - (flags & 0x04 ? 4 : 0);
  let at = FLAGS_AT + 1 + windowBytes + idBytes + sizeBytes;
  while (at + BLOCK_HEADER_BYTES <= end) {
    const header = bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16);
    at += BLOCK_HEADER_BYTES + (((header >>> 1) & 3) === RUN ? 1 : header >>> 3);
    if (header & 1) return at === end;
  }
  return false;
}
