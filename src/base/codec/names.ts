const SLOTS = 256;
const MAX_NAME_BYTES = 64;

/** The ASCII names that were decoded last, by a hash of their bytes. */
const recent: string[] = new Array<string>(SLOTS).fill('');

/**
 * Decodes a short ASCII text that comes again and again, such as the name of a topic or header. A
 * call of `TextDecoder` costs several times as much. Undefined for any other text.
 */
export function asciiName(bytes: Uint8Array, start: number, length: number): string | undefined {
  if (length > MAX_NAME_BYTES) return undefined;
  let hash = 0;
  let bits = 0;
  for (let at = start; at < start + length; at++) {
    hash = (hash * 31 + bytes[at]!) % SLOTS;
    bits |= bytes[at]!;
  }
  if (bits >= 0x80) return undefined;
  const known = recent[hash]!;
  let isKnown = known.length === length;
  for (let at = 0; isKnown && at < length; at++)
    isKnown = known.charCodeAt(at) === bytes[start + at];
  if (isKnown) return known;
  recent[hash] = String.fromCharCode(...bytes.subarray(start, start + length));
  return recent[hash];
}
