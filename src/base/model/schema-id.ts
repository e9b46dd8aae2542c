/**
 * The schema id, if the bytes look like the wire format of Confluent's Schema Registry: a zero byte,
 * and then the id in four bytes, big-endian. Other binary data can look the same, so ids from 2^24
 * on are taken for that.
 */
export function schemaIdOf(bytes: Uint8Array | null): number | undefined {
  if (bytes === null || bytes.length < 5 || bytes[0] !== 0 || bytes[1] !== 0) return undefined;
  return (bytes[2]! << 16) | (bytes[3]! << 8) | bytes[4]! || undefined;
}
