import { ByteReader, CorruptError } from '../../base/codec/reader.ts';
import { ByteWriter } from '../../base/codec/writer.ts';

/** Most bytes of a string: its length takes two bytes. */
const MAX_STRING_BYTES = 32_767;

/** Writes a string of Kafka's older formats. */
export function writeString(out: ByteWriter, text: string | null): void {
  if (text === null) {
    out.int16(-1);
    return;
  }
  const bytes = Buffer.from(text);
  if (bytes.length > MAX_STRING_BYTES) {
    throw new RangeError(`a string has ${bytes.length} bytes, at most ${MAX_STRING_BYTES} fit`);
  }
  out.int16(bytes.length);
  out.bytes(bytes);
}

export function readNullableString(reader: ByteReader): string | null {
  const length = reader.int16();
  return length < 0 ? null : textOf(reader.view(length));
}

export function readString(reader: ByteReader): string {
  const text = readNullableString(reader);
  if (text === null) throw new CorruptError('a string that must be there is null');
  return text;
}

/** Writes a string of Kafka's flexible formats (KIP-482). */
export function writeCompactString(out: ByteWriter, text: string): void {
  const bytes = Buffer.from(text);
  out.uvarint(bytes.length + 1);
  out.bytes(bytes);
}

export function readNullableCompactString(reader: ByteReader): string | null {
  const length = reader.uvarint() - 1;
  return length < 0 ? null : textOf(reader.view(length));
}

export function readCompactString(reader: ByteReader): string {
  const text = readNullableCompactString(reader);
  if (text === null) throw new CorruptError('a string that must be there is null');
  return text;
}

export type Tag = readonly [tag: number, bytes: Uint8Array];

export function numberTag(tag: number, value: number): Tag {
  const out = new ByteWriter(8);
  out.int64(value);
  return [tag, out.toBytes()];
}

/** Writes the tagged fields of Kafka's flexible formats. */
export function writeTags(out: ByteWriter, tags: readonly Tag[]): void {
  out.uvarint(tags.length);
  for (const [tag, bytes] of tags) {
    out.uvarint(tag);
    out.uvarint(bytes.length);
    out.bytes(bytes);
  }
}

/** Reads the tagged fields of Kafka's flexible formats. */
export function readTags(reader: ByteReader): Map<number, ByteReader> {
  const tags = new Map<number, ByteReader>();
  for (let left = reader.count(reader.uvarint(), 2); left > 0; left--)
    tags.set(reader.uvarint(), new ByteReader(reader.view(reader.uvarint())));
  return tags;
}

/** As in Java, invalid UTF-8 becomes replacement characters. */
const textOf = (bytes: Uint8Array): string =>
  Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString();
