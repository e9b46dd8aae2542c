import type * as protobuf from 'protobufjs';
import { assert } from '../../model/assert.ts';
import type { MessageCodec } from '../method.ts';
import {
  anyText,
  bool,
  bytes,
  type Field,
  int32,
  int64,
  int64s,
  MessageTable,
  optional,
  optionalBool,
  optionalInteger,
  optionalText,
  repeated,
  text,
  texts,
} from './message-table.ts';
import { type EntryCodec, ProtobufReader } from './protobuf.ts';

interface DecoderLimits<T> {
  /** For fields of the outermost message: the most messages in a list, or bytes in a text. */
  readonly max?: { readonly [name in keyof T]?: number };
  /** How much memory the decoded form of a message with this many bytes may take. */
  heapBytes?(messageBytes: number): number;
}

/** Text fields whose values recur in many entries. `ProtobufReader.name` caches them. */
const RECURRING_TEXTS: ReadonlySet<string> = new Set(['topic', 'topicId']);

/**
 * Builds codecs from the definitions in `proto/` for messages that wrap records or jobs. The
 * services in `api/` use it, so that they write only their per-record codecs by hand.
 *
 * Unlike `reflectedCodec`, it can embed those codecs, omits default values, and rejects malformed
 * UTF-8. It supports no enums, maps, oneofs or field numbers above 15.
 */
export class ProtoTables {
  readonly #typeOf: (name: string) => protobuf.Type;
  readonly #handWritten: Readonly<Record<string, EntryCodec<unknown>>>;

  /** @param handWritten the codecs to use for inner messages, by message name */
  constructor(
    typeOf: (name: string) => protobuf.Type,
    handWritten: Readonly<Record<string, EntryCodec<unknown>>>,
  ) {
    this.#typeOf = typeOf;
    this.#handWritten = handWritten;
  }

  /** The codec reads its definition at first use, so that an import does not load protobufjs. */
  codec<T extends object>(
    name: string,
    { max, heapBytes }: DecoderLimits<NoInfer<T>> = {},
  ): MessageCodec<T> {
    let built: MessageTable<T> | undefined;
    const table = (): MessageTable<T> => {
      built ??= this.#table<T>(this.#typeOf(name), max);
      return built;
    };
    return {
      encode: (message) => table().encode(message),
      decode: (encoded) => table().read(new ProtobufReader(encoded, heapBytes?.(encoded.length))),
    };
  }

  #table<T extends object>(type: protobuf.Type, max?: DecoderLimits<T>['max']): MessageTable<T> {
    const fields = type.fieldsArray
      .toSorted((a, b) => a.id - b.id)
      .map((field) => {
        const codec = this.#field(field, max?.[field.name as keyof T]);
        assert(codec !== undefined, `ProtoTables supports the field ${field.fullName}`);
        return [field.name, codec];
      });
    // Charged like a hand-written entry, so a request's limit does not depend on its codec.
    return new MessageTable<T>(Object.fromEntries(fields), 2);
  }

  /** Undefined for an unsupported field. */
  #field(field: protobuf.Field, max: number | undefined): Field<unknown> | undefined {
    const { id, name, resolvedType: inner, partOf } = field;
    // protobufjs represents `optional` as a oneof with one member.
    if (id > 15 || field.map || (partOf !== null && partOf.oneof.length > 1)) return undefined;
    if (inner === null || !('fieldsArray' in inner)) return scalarField(field, max);
    const codec = this.#handWritten[inner.name] ?? this.#table(inner);
    return field.repeated ? repeated(id, codec, max, `entries in ${name}`) : optional(id, codec);
  }
}

function scalarField(
  { id, name, type, repeated: isList, partOf }: protobuf.Field,
  max: number | undefined,
): Field<unknown> | undefined {
  if (max !== undefined && (isList || type !== 'string')) return undefined;
  switch (`${isList ? 'repeated ' : ''}${partOf === null ? '' : 'optional '}${type}`) {
    case 'bool':
      return bool(id);
    case 'bytes':
      return bytes(id);
    case 'int32':
      return int32(id);
    case 'int64':
      return int64(id);
    case 'optional bool':
      return optionalBool(id);
    case 'optional int32':
      return optionalInteger(id, int32);
    case 'optional int64':
      return optionalInteger(id, int64);
    case 'optional string':
      return optionalText(id);
    case 'repeated int64':
      return int64s(id);
    case 'repeated string':
      return texts(id);
    case 'string':
      if (max !== undefined) return text(id, max, `the field ${name}`);
      return anyText(id, RECURRING_TEXTS.has(name) ? 'name' : 'text');
    default:
      return undefined;
  }
}
