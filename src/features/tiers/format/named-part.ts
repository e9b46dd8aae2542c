import { type ByteReader, CorruptError, corruptIfBroken } from '../../../base/codec/reader.ts';
import { ByteWriter } from '../../../base/codec/writer.ts';
import { decodeChecked, encodeChecked } from '../../../core/log/format/checked-file.ts';
import { readText, writeText } from '../../../core/metadata/record-fields.ts';

/**
 * A checksummed part of an object. It begins with the object's name, so that a sound object in the
 * place of another one is not taken for that.
 */
export interface NamedPart<T> {
  encode(name: string, value: T): Uint8Array;
  /** Throws `CorruptError`. */
  decode(name: string, bytes: Uint8Array): T;
}

export const namedPart = <T>(
  magic: number,
  write: (out: ByteWriter, value: T) => void,
  read: (reader: ByteReader) => T,
): NamedPart<T> => ({
  encode(name, value) {
    const out = new ByteWriter();
    writeText(out, name);
    write(out, value);
    return encodeChecked(magic, 1, out.toBytes());
  },
  decode(name, bytes) {
    const reader = decodeChecked(magic, 1, bytes);
    if (readText(reader) !== name) throw new CorruptError('it was written under another name');
    return corruptIfBroken(() => read(reader));
  },
});
