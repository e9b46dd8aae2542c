import { NO_VERSIONS, type VersionRange, versions } from './versions.ts';
import {
  BOOL,
  BYTES,
  FLOAT64,
  INT8,
  INT16,
  INT32,
  INT64,
  type NullableWireType,
  RECORDS,
  STRING,
  UINT16,
  UUID,
  type WireType,
} from './wire-types.ts';

/** What a field holds: a value, an array of values or of structs, or one struct. */
export type FieldShape =
  | { readonly kind: 'value'; readonly type: WireType<never> | NullableWireType<never> }
  | { readonly kind: 'values'; readonly type: WireType<never> | NullableWireType<never> }
  | { readonly kind: 'structs'; readonly fields: Fields }
  | { readonly kind: 'struct'; readonly fields: Fields };

/** One field in the schema of a message. The wire format follows from the schema alone. */
export interface Field<T> {
  readonly shape: FieldShape;
  /** The versions of the message that have the field. */
  readonly versions: VersionRange;
  /** The versions in which the field may be null. */
  readonly nullable: VersionRange;
  /**
   * The tag, if this is a tagged field. Such a field is left out of the message when it has its
   * default value.
   */
  readonly tag: number | undefined;
  /** The value in versions or messages without the field. */
  readonly default: T;
}

/**
 * The fields of a message by name, in wire order. Names are Kafka's with a lower-case first letter.
 */
export interface Fields {
  readonly [name: string]: Field<unknown>;
}

/** The type of a decoded message. */
export type MessageOf<F extends Fields> = {
  readonly [Name in keyof F]: F[Name] extends Field<infer T> ? T : never;
};

export interface FieldOptions<T> {
  readonly default?: T;
  readonly tag?: number;
}

export interface NullableFieldOptions<T> extends FieldOptions<T | null> {
  /** The versions in which the field may be null. */
  readonly nullable: string;
}

type Maker<T> = (range: string, options?: FieldOptions<T>) => Field<T>;

interface NullableMaker<T> {
  (range: string, options: NullableFieldOptions<T>): Field<T | null>;
  (range: string, options?: FieldOptions<T>): Field<T>;
}

type AnyOptions = FieldOptions<unknown> & { readonly nullable?: string };

const field = (
  shape: FieldShape,
  range: string,
  empty: unknown,
  options: AnyOptions = {},
): Field<never> => ({
  shape,
  versions: versions(range),
  nullable: options.nullable === undefined ? NO_VERSIONS : versions(options.nullable),
  tag: options.tag,
  default: ('default' in options ? options.default : empty) as never,
});

const maker =
  <T>(type: WireType<T>): NullableMaker<T> =>
  (range: string, options?: AnyOptions) =>
    field({ kind: 'value', type: type as WireType<never> }, range, type.empty, options);

export const int8: Maker<number> = maker(INT8);
export const int16: Maker<number> = maker(INT16);
export const uint16: Maker<number> = maker(UINT16);
export const int32: Maker<number> = maker(INT32);
/** Values beyond ±(2^53 - 1) are read as that limit. No offset, time or id of Varve gets there. */
export const int64: Maker<number> = maker(INT64);
export const float64: Maker<number> = maker(FLOAT64);
export const bool: Maker<boolean> = maker(BOOL);
export const uuid: Maker<Uint8Array> = maker(UUID);
export const string: NullableMaker<string> = maker(STRING);
export const bytes: NullableMaker<Uint8Array> = maker(BYTES);
export const records: NullableMaker<readonly Uint8Array[]> = maker(RECORDS);

const NOTHING: readonly never[] = [];

/** An array of values of one type. */
export function arrayOf<T>(
  range: string,
  type: WireType<T>,
  options: NullableFieldOptions<readonly T[]>,
): Field<readonly T[] | null>;
export function arrayOf<T>(
  range: string,
  type: WireType<T>,
  options?: FieldOptions<readonly T[]>,
): Field<readonly T[]>;
export function arrayOf<T>(
  range: string,
  type: WireType<T>,
  options?: AnyOptions,
): Field<readonly T[] | null> {
  return field({ kind: 'values', type: type as WireType<never> }, range, NOTHING, options);
}

/** An array of structs. */
export function array<F extends Fields>(
  range: string,
  fields: F,
  options: NullableFieldOptions<readonly MessageOf<F>[]>,
): Field<readonly MessageOf<F>[] | null>;
export function array<F extends Fields>(
  range: string,
  fields: F,
  options?: FieldOptions<readonly MessageOf<F>[]>,
): Field<readonly MessageOf<F>[]>;
export function array<F extends Fields>(
  range: string,
  fields: F,
  options?: AnyOptions,
): Field<readonly MessageOf<F>[] | null> {
  return field({ kind: 'structs', fields }, range, NOTHING, options);
}

/** A tagged struct; null if all its fields have their defaults. */
export const taggedStruct = <F extends Fields>(
  range: string,
  fields: F,
  tag: number,
): Field<MessageOf<F> | null> => field({ kind: 'struct', fields }, range, null, { tag });

/** A struct that may be null. */
export const nullableStruct = <F extends Fields>(
  range: string,
  fields: F,
): Field<MessageOf<F> | null> =>
  field({ kind: 'struct', fields }, range, null, { nullable: range });

/** A struct that is always there. */
export const struct = <F extends Fields>(range: string, fields: F): Field<MessageOf<F>> =>
  field({ kind: 'struct', fields }, range, null);
