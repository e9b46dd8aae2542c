/** A view may keep at most this many times its own size in memory. */
const MAX_WASTE = 4;

/**
 * For bytes that stay in memory for long: copies them if they are a small part of their buffer. A
 * view keeps the whole message that it came with, or the whole pool from which Node cuts small
 * `Buffer`s.
 */
export const ownBytes = (bytes: Uint8Array): Uint8Array =>
  bytes.buffer.byteLength > bytes.length * MAX_WASTE ? copyOf(bytes) : bytes;

/** The `slice` of a `Buffer` would be another view. */
const copyOf = (bytes: Uint8Array): Uint8Array => Uint8Array.prototype.slice.call(bytes);
