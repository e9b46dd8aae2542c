import { CorruptError } from '../../codec/reader.ts';
import {
  boolFieldSize,
  bytesFieldSize,
  bytesTag,
  type EntryCodec,
  entriesSize,
  integerFieldSize,
  integerTag,
  messageFieldSize,
  type ProtobufReader,
  ProtobufWriter,
  packedFieldSize,
  presentIntegerFieldSize,
  textFieldSize,
} from './protobuf.ts';

/** How a field of a message is written and read. Its number is below 16. */
export interface Field<V> {
  readonly tag: number;
  /** A list of numbers may also arrive unpacked, with this tag before each. */
  readonly unpackedTag?: number;
  /** The value of a field that is not in the message; `MISSING` if the field must be there. */
  readonly absent: V | typeof MISSING;
  size(value: V): number;
  write(writer: ProtobufWriter, value: V): void;
  /** @param before what was read of the field so far */
  read(reader: ProtobufReader, before: V, tag: number): V;
}

export type Fields<T> = { readonly [K in keyof T]-?: Field<T[K]> };

interface NamedField {
  readonly name: string;
  readonly field: Field<unknown>;
}

const MISSING: unique symbol = Symbol('missing');

/**
 * Encodes and decodes a protobuf message from a table of its fields. `ProtoTables` fills such
 * tables from `proto/`; the quorum and the multiplexer declare their own.
 *
 * Fields may come in any order, unknown ones are skipped, and if a field is given twice, the last
 * one counts. An undefined field is encoded like its default value.
 */
export class MessageTable<T extends object> implements EntryCodec<T> {
  readonly heapObjects: number;
  readonly #fields: readonly NamedField[];
  readonly #required: readonly NamedField[];
  readonly #byTag: (NamedField | undefined)[] = [];
  readonly #defaults: Readonly<Record<string, unknown>>;

  constructor(fields: Fields<T>, heapObjects = 1) {
    this.heapObjects = heapObjects;
    const named = Object.entries<Field<unknown>>(fields as Fields<Record<string, unknown>>);
    this.#fields = named.map(([name, field]) => ({ name, field }));
    this.#required = this.#fields.filter(({ field }) => field.absent === MISSING);
    for (const each of this.#fields) {
      const { tag, unpackedTag = tag } = each.field;
      this.#byTag[tag] = each;
      this.#byTag[unpackedTag] = each;
    }
    this.#defaults = Object.fromEntries(named.map(([name, field]) => [name, field.absent]));
  }

  encode(message: T): Uint8Array {
    const writer = new ProtobufWriter(this.size(message));
    this.write(writer, message);
    return writer.finish();
  }

  size(message: T): number {
    const values = message as Record<string, unknown>;
    let size = 0;
    for (const { name, field } of this.#fields) size += field.size(values[name] ?? field.absent);
    return size;
  }

  write(writer: ProtobufWriter, message: T): void {
    const values = message as Record<string, unknown>;
    for (const { name, field } of this.#fields) field.write(writer, values[name] ?? field.absent);
  }

  /**
   * Reads to the end of the message that the reader has entered, or of the whole one.
   *
   * @throws CorruptError if the bytes are not such a message
   */
  read(reader: ProtobufReader): T {
    const values = { ...this.#defaults };
    while (reader.hasMore) {
      const tag = reader.tag();
      const known = this.#byTag[tag];
      if (known === undefined) reader.skip(tag);
      else values[known.name] = known.field.read(reader, values[known.name], tag);
    }
    for (const { name } of this.#required) {
      if (values[name] === MISSING) throw new CorruptError(`${name} is missing`);
    }
    return values as T;
  }
}

/** @param check throws a `CorruptError` for a value that the field cannot have */
export const int32 = <V extends number = number>(
  number: number,
  check: (value: number) => V = unchecked,
): Field<V> => integer(number, (reader) => check(reader.int32()));

export const int64 = (number: number): Field<number> => integer(number, (reader) => reader.int64());

const integer = <V extends number>(
  number: number,
  read: (reader: ProtobufReader) => V,
): Field<V> => ({
  tag: integerTag(number),
  absent: 0 as V,
  size: integerFieldSize,
  write: (writer, value) => writer.integerField(number, value),
  read,
});

/** An `optional` integer, which is written even if it is 0. */
export const optionalInteger = (
  number: number,
  kind: (number: number) => Field<number>,
): Field<number | undefined> => ({
  ...kind(number),
  absent: undefined,
  size: presentIntegerFieldSize,
  write: (writer, value) => writer.presentIntegerField(number, value),
});

export const optionalBool = (number: number): Field<boolean | undefined> => ({
  ...bool(number),
  absent: undefined,
  size: (value) => (value === undefined ? 0 : presentIntegerFieldSize(Number(value))),
  write: (writer, value) => {
    if (value !== undefined) writer.presentIntegerField(number, Number(value));
  },
});

export const int64s = (number: number): Field<readonly number[]> => ({
  tag: bytesTag(number),
  unpackedTag: integerTag(number),
  absent: [],
  size: packedFieldSize,
  write: (writer, values) => writer.packedField(number, values),
  read: (reader, before, tag) => {
    const values = writable(before);
    reader.int64s(tag, values);
    return values;
  },
});

export const bool = (number: number): Field<boolean> => ({
  tag: integerTag(number),
  absent: false,
  size: boolFieldSize,
  write: (writer, value) => writer.boolField(number, value),
  read: (reader) => reader.bool(),
});

/** A text of any length, read by the given method of the reader. */
export const anyText = (number: number, method: 'text' | 'name'): Field<string> => ({
  tag: bytesTag(number),
  absent: '',
  size: textFieldSize,
  write: (writer, value) => writer.textField(number, value),
  read: (reader) => reader[method](),
});

/** An `optional` text, which is written even if it is empty. */
export const optionalText = (number: number): Field<string | undefined> => ({
  ...anyText(number, 'text'),
  absent: undefined,
  size: (value) => (value === undefined ? 0 : messageFieldSize(Buffer.byteLength(value))),
  write: (writer, value) => {
    if (value !== undefined) writer.presentBytesField(number, Buffer.from(value));
  },
});

/** Refuses longer texts; `what` names the text in the error. */
export const text = (number: number, maxBytes: number, what: string): Field<string> => ({
  ...anyText(number, 'text'),
  read: (reader) => {
    const value = reader.text();
    if (textFieldSize(value) > bytesFieldSize(maxBytes)) {
      throw new CorruptError(`${what} has more than ${maxBytes} bytes`);
    }
    return value;
  },
});

/** A view of the message, not a copy. */
export const bytes = (number: number): Field<Uint8Array> => ({
  tag: bytesTag(number),
  absent: NO_BYTES,
  size: (value) => bytesFieldSize(value.length),
  write: (writer, value) => writer.bytesField(number, value),
  read: (reader) => reader.bytes(),
});

const NO_BYTES = new Uint8Array(0);

/** A message that must be there. */
export const message = <T>(number: number, codec: EntryCodec<T>): Field<T> => ({
  ...optional(number, codec),
  absent: MISSING,
  read: (reader) => reader.entry(codec),
});

export const optional = <T>(number: number, codec: EntryCodec<T>): Field<T | undefined> => ({
  tag: bytesTag(number),
  absent: undefined,
  size: (value) => (value === undefined ? 0 : messageFieldSize(codec.size(value))),
  write: (writer, value) => {
    if (value !== undefined) writer.entries(number, codec, [value]);
  },
  read: (reader) => reader.entry(codec),
});

/** A list of at most `max` messages; `what` names them in the error. */
export const repeated = <T>(
  number: number,
  codec: EntryCodec<T>,
  max: number = Number.POSITIVE_INFINITY,
  what = 'entries',
): Field<readonly T[]> => ({
  tag: bytesTag(number),
  absent: [],
  size: (values) => entriesSize(codec, values),
  write: (writer, values) => writer.entries(number, codec, values),
  read: (reader, before) => {
    if (before.length >= max) throw new CorruptError(`a message has more than ${max} ${what}`);
    return pushed(before, reader.entry(codec));
  },
});

/** A list of texts, none of which is empty. */
export const texts = (number: number): Field<readonly string[]> => ({
  tag: bytesTag(number),
  absent: [],
  size: (values) => values.reduce((sum, one) => sum + textFieldSize(one), 0),
  write: (writer, values) => {
    for (const value of values) writer.textField(number, value);
  },
  read: (reader, before) => pushed(before, reader.text()),
});

/** The first element needs a new list, as all messages share the empty one in `absent`. */
const writable = <T>(list: readonly T[]): T[] => (list.length === 0 ? [] : (list as T[]));

function pushed<T>(before: readonly T[], value: T): T[] {
  const values = writable(before);
  values.push(value);
  return values;
}

function unchecked<V extends number>(value: number): V {
  return value as V;
}
