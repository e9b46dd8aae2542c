import { type ByteReader, CorruptError } from '../../base/codec/reader.ts';
import { SCRAM, SCRAM_MECHANISMS, type Verifier } from '../../base/codec/scram.ts';
import type { ByteWriter } from '../../base/codec/writer.ts';
import { QUOTA_KEYS, type Quota, type User } from './access.ts';
import { readCount, readList, readLong, readText, writeText } from './record-fields.ts';

const ENTITY_PARTS = ['user', 'clientId', 'ip'] as const;

/**
 *     name text | user id int64 | verifiers count int32, and of each mechanism int8 (0 SHA-256,
 *     1 SHA-512) | iterations int32 | salt length int32 | salt | stored key | server key
 *
 * Version 2 has the same fields, and says that the verifiers are separate.
 */
export function writeUser(out: ByteWriter, { name, userId, verifiers }: User): void {
  writeText(out, name);
  out.int64(userId);
  out.int32(verifiers.length);
  for (const { mechanism, iterations, salt, storedKey, serverKey } of verifiers) {
    out.int8(SCRAM_MECHANISMS.indexOf(mechanism));
    out.int32(iterations);
    out.int32(salt.length);
    for (const bytes of [salt, storedKey, serverKey]) out.bytes(bytes);
  }
}

export const readUser = (reader: ByteReader, version: number): User => ({
  name: readText(reader),
  userId: readLong(reader),
  verifiers: readList(reader, 73, () => readVerifier(reader)),
  ...(version > 1 && { isSeparate: true }),
});

function readVerifier(reader: ByteReader): Verifier {
  // A view would keep the whole entry or snapshot in memory.
  const copy = (count: number): Uint8Array => {
    const start = reader.skip(count);
    return new Uint8Array(reader.bytes.subarray(start, start + count));
  };
  const mechanism = readOneOf(reader, SCRAM_MECHANISMS);
  const { bytes } = SCRAM[mechanism];
  const iterations = readCount(reader);
  const salt = copy(readCount(reader));
  return { mechanism, iterations, salt, storedKey: copy(bytes), serverKey: copy(bytes) };
}

/** For user, client id, ip and each of the four rates: 0 int8, or 1 int8 and text. */
export function writeQuota(out: ByteWriter, { entity, rates }: Quota): void {
  writeTextsOf(out, ENTITY_PARTS, entity);
  writeTextsOf(out, QUOTA_KEYS, rates);
}

export function readQuota(reader: ByteReader): Quota {
  const entity = readTextsOf(reader, ENTITY_PARTS);
  const rates = readTextsOf(reader, QUOTA_KEYS).map(([key, text]) => {
    const rate = Number(text);
    if (rate > 0 && Number.isFinite(rate) && `${rate}` === text) return [key, rate];
    throw new CorruptError(`a quota has the rate ${JSON.stringify(text.slice(0, 30))}`);
  });
  return { entity: Object.fromEntries(entity), rates: Object.fromEntries(rates) };
}

function writeTextsOf<Key extends string>(
  out: ByteWriter,
  keys: readonly Key[],
  values: { readonly [key in Key]?: string | number | undefined },
): void {
  for (const key of keys) {
    out.int8(Number(values[key] !== undefined));
    if (values[key] !== undefined) writeText(out, `${values[key]}`);
  }
}

const readTextsOf = (reader: ByteReader, keys: readonly string[]): [string, string][] =>
  keys.flatMap((key) => (readOneOf(reader, [false, true]) ? [[key, readText(reader)]] : []));

function readOneOf<T>(reader: ByteReader, values: readonly T[]): T {
  const index = reader.int8();
  const value = values[index];
  if (value !== undefined) return value;
  throw new CorruptError(`a metadata record has ${index} for one of ${values.join(', ')}`);
}
