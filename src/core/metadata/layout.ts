import { type ByteReader, CorruptError } from '../../base/codec/reader.ts';
import type { ByteWriter } from '../../base/codec/writer.ts';
import type { TopicId } from '../../base/model/ids.ts';
import {
  readCount,
  readList,
  readLong,
  readText,
  readTopicId,
  writeText,
} from './record-fields.ts';

/** How a value is stored. Reading and writing follow from one declaration. */
export interface Layout<T> {
  /** The fewest bytes of a value. It bounds the length that a list may claim. */
  readonly minBytes: number;
  write(out: ByteWriter, value: T, version: number): void;
  read(reader: ByteReader, version: number): T;
}

export const int16: Layout<number> = {
  minBytes: 2,
  write: (out, n) => out.int16(n),
  read: (r) => r.int16(),
};
export const int32: Layout<number> = {
  minBytes: 4,
  write: (out, n) => out.int32(n),
  read: (r) => r.int32(),
};
export const int64: Layout<number> = {
  minBytes: 8,
  write: (out, n) => out.int64(n),
  read: (r) => r.int64(),
};
/** These two are never negative. */
export const count: Layout<number> = { ...int32, read: readCount };
export const long: Layout<number> = { ...int64, read: readLong };
/** Its length as int32, and UTF-8. */
export const text: Layout<string> = { minBytes: 4, write: writeText, read: readText };
/** 22 characters of base64url. */
export const topicId: Layout<TopicId> = {
  minBytes: 22,
  write: (out, id) => out.utf8(id),
  read: readTopicId,
};

/** One byte: the index of the value. */
export const oneOf = <const T>(values: readonly T[], unknown?: () => Error): Layout<T> => ({
  minBytes: 1,
  write: (out, value) => out.int8(values.indexOf(value)),
  read(reader) {
    const index = reader.int8();
    const value = values[index];
    if (value !== undefined) return value;
    throw unknown?.() ?? new CorruptError(`a record has ${index} for one of ${values.join(', ')}`);
  },
});

export const flag: Layout<boolean> = oneOf([false, true]);

/** A count as int32, and the items. */
export const list = <T>(item: Layout<T>): Layout<readonly T[]> => ({
  minBytes: 4,
  write(out, items, version) {
    out.int32(items.length);
    for (const each of items) item.write(out, each, version);
  },
  read: (reader, version) => readList(reader, item.minBytes, () => item.read(reader, version)),
});

/** A flag, and then the value unless it is `none`. */
export const optional = <T, const None>(
  value: Layout<T>,
  none: None,
  isGiven: Layout<boolean> = flag,
): Layout<T | None> => ({
  minBytes: 1,
  write(out, given, version) {
    isGiven.write(out, given !== none, version);
    if (given !== none) value.write(out, given as T, version);
  },
  read: (reader, version) => (isGiven.read(reader, version) ? value.read(reader, version) : none),
});

/** A field that earlier versions of its record lack. */
export const since = <T>(first: number, value: Layout<T>): Layout<T | undefined> => ({
  minBytes: 0,
  write: (out, given, version) => version >= first && value.write(out, given!, version),
  read: (reader, version) => (version >= first ? value.read(reader, version) : undefined),
});

export const mapped = <S, T>(
  stored: Layout<S>,
  from: (stored: S) => T,
  to: (value: T) => S,
): Layout<T> => ({
  minBytes: stored.minBytes,
  write: (out, value, version) => stored.write(out, to(value), version),
  read: (reader, version) => from(stored.read(reader, version)),
});

export const checked = <T>(
  value: Layout<T>,
  what: string,
  isValid: (value: T) => boolean,
): Layout<T> => ({
  ...value,
  read(reader, version) {
    const read = value.read(reader, version);
    if (isValid(read)) return read;
    throw new CorruptError(`a record has ${JSON.stringify(read)} as ${what}`);
  },
});

/** The fields in the order of their declaration. A field of `T` that is left out does not compile. */
export function struct<T>(fields: { readonly [K in keyof Required<T>]: Layout<T[K]> }): Layout<T> {
  const entries = Object.entries(fields) as [keyof T, Layout<T[keyof T]>][];
  return {
    minBytes: entries.reduce((sum, [, field]) => sum + field.minBytes, 0),
    write(out, value, version) {
      for (const [name, field] of entries) field.write(out, value[name], version);
    },
    read(reader, version) {
      const value = {} as T;
      for (const [name, field] of entries) {
        const read = field.read(reader, version);
        if (read !== undefined) value[name] = read;
      }
      return value;
    },
  };
}
