import type * as protobuf from 'protobufjs';
import { CorruptError } from '../../codec/reader.ts';
import type { MessageCodec, Method } from '../method.ts';
import { toBytes } from '../plain-bytes.ts';
import { protoText } from './proto-text.ts';
import { packageOf, protoTypes } from './proto-types.ts';
import { ProtobufReader, requestHeapBytes, WIRE_BYTES } from './protobuf.ts';

/** Limits for a request and for its decoded form. */
export interface RequestBudget {
  readonly maxBytes: number;
  /** Most fields of the outermost message. */
  readonly maxFields: number;
  /** How much memory the decoded form of a request with this many bytes may take. */
  heapBytes(messageBytes: number): number;
}

/** The limits for requests of administration, which are small: topics, names, settings. */
export const ADMIN_BUDGET: RequestBudget = {
  maxBytes: 1024 * 1024,
  maxFields: 10_000,
  heapBytes: requestHeapBytes,
};

/**
 * How much memory a decoded request of administration may take beside its own bytes. A request
 * beyond `ADMIN_BUDGET` is refused, and takes no more.
 */
export const unaryHeapBytes = (messageBytes: number): number =>
  requestHeapBytes(Math.min(messageBytes, ADMIN_BUDGET.maxBytes));

type Message<T> = T extends AsyncIterable<infer Each> | Promise<infer Each> ? Each : T;

/** The methods of a service, from its generated interface. */
export type MethodsOf<Service> = {
  readonly [name in keyof Service]: Service[name] extends (request: infer In) => infer Out
    ? Method<Message<In>, Message<Out>>
    : never;
};

/**
 * The methods of the one service of a `.proto` file, with codecs by reflection. It finds their
 * names in the text, as protobufjs is not loaded yet. `buf lint` makes sure that the messages of a
 * call are named after it.
 */
export function reflectedMethods<Methods>(
  file: string,
  budget: RequestBudget = ADMIN_BUDGET,
): Methods {
  const text = protoText(file);
  const packageName = packageOf(text);
  const service = /^service (\w+)/m.exec(text)![1]!;
  const messageType = protoTypes(file, packageName);
  const methods: Record<string, Method<object, object>> = {};
  for (const rpc of callNames(text)) {
    methods[rpc[0]!.toLowerCase() + rpc.slice(1)] = {
      path: `/${packageName}.${service}/${rpc}`,
      request: reflectedRequestCodec(() => messageType(`${rpc}Request`), budget),
      response: reflectedCodec(() => messageType(`${rpc}Response`)),
    };
  }
  return methods as Methods;
}

export const callNames = (text: string): string[] => text.match(/(?<=^ *rpc )\w+/gm) ?? [];

/** A codec by reflection, for everything that is not the hot path. */
export function reflectedCodec<T extends object>(type: () => protobuf.Type): MessageCodec<T> {
  return {
    encode: (message) => toBytes(encode(type(), message)),
    decode: (bytes) => toPlain(type(), decode(type(), bytes)) as T,
  };
}

/** Like `reflectedCodec`, but checks the size and the number of fields before decoding. */
export function reflectedRequestCodec<T extends object>(
  type: () => protobuf.Type,
  budget: RequestBudget = ADMIN_BUDGET,
): MessageCodec<T> {
  const codec = reflectedCodec<T>(type);
  return {
    encode: codec.encode,
    decode: (bytes) => {
      checkBudget(type(), bytes, budget);
      return codec.decode(bytes);
    },
  };
}

/** Walks through texts and messages, at any depth, before protobufjs takes memory for them. */
function checkBudget(type: protobuf.Type, bytes: Uint8Array, budget: RequestBudget): void {
  const { maxBytes, maxFields } = budget;
  if (bytes.length > maxBytes) {
    throw new CorruptError(`${bytes.length} bytes are more than the ${maxBytes} allowed`);
  }
  const reader = new ProtobufReader(bytes, budget.heapBytes(bytes.length));
  for (let fields = 1; reader.hasMore; fields++) {
    if (fields > maxFields) throw new CorruptError(`more than ${maxFields} fields`);
    walkField(reader, type);
  }
}

function walkField(reader: ProtobufReader, type: protobuf.Type): void {
  const tag = reader.tag();
  const field = type.fieldsById[tag >>> 3];
  if (field === undefined) {
    reader.skip(tag);
    return;
  }
  const inner = field.resolvedType;
  const isMessage = inner !== null && 'fieldsArray' in inner;
  const isText = field.type === 'string' || field.type === 'bytes';
  if (field.repeated && !isMessage && !isText) {
    reader.passOverNumbers(tag);
    return;
  }
  if ((tag & 7) !== WIRE_BYTES) {
    reader.skip(tag);
    return;
  }
  if (!isMessage && !field.map) {
    reader.passOverText();
    return;
  }
  // Counts two objects: the one that protobufjs makes, and the plain one that `toPlain` makes of
  // it.
  const outer = reader.enter(2);
  while (reader.hasMore) {
    if (isMessage) walkField(reader, inner);
    else walkText(reader);
  }
  reader.leave(outer);
}

/** Walks through a field of a map entry. The keys and values of our maps are texts. */
function walkText(reader: ProtobufReader): void {
  const tag = reader.tag();
  if ((tag & 7) === WIRE_BYTES) reader.passOverText();
  else reader.skip(tag);
}

function encode(type: protobuf.Type, message: object): Buffer {
  return type.encode(type.fromObject(message as Record<string, unknown>)).finish() as Buffer;
}

function decode(type: protobuf.Type, bytes: Uint8Array): Fields {
  try {
    return type.decode(bytes) as unknown as Fields;
  } catch (cause) {
    throw new CorruptError(`not a ${type.name}: ${(cause as Error).message}`, { cause });
  }
}

type Fields = Readonly<Record<string, unknown>>;

/**
 * Converts a decoded message to what the generated types describe: every field is there, an absent
 * message or member of a oneof is undefined, a map has no prototype (so that no key of it is
 * magic), and an enum is its name, the first one for a number that this version does not know.
 */
function toPlain(type: protobuf.Type, message: Fields): Fields {
  const plain: Record<string, unknown> = {};
  for (const field of type.fieldsArray) {
    const value = message[field.name];
    if (field.map) {
      plain[field.name] = Object.assign(Object.create(null), value);
    } else if (field.repeated) {
      plain[field.name] = (value as unknown[]).map((one) => toPlainValue(field, one));
    } else if (field.partOf !== null && message[field.partOf.name] !== field.name) {
      // If several members of a oneof are on the wire, only the last one counts.
      plain[field.name] = undefined;
    } else {
      plain[field.name] = toPlainValue(field, value);
    }
  }
  return plain;
}

function toPlainValue(field: protobuf.Field, value: unknown): unknown {
  if (value === null || value === undefined) return undefined;
  const type = field.resolvedType;
  if (type !== null && 'fieldsArray' in type) return toPlain(type, value as Fields);
  if (type !== null) return type.valuesById[value as number] ?? type.valuesById[0];
  // protobufjs gives an empty array for bytes that are not on the wire.
  if (field.type === 'bytes' && Array.isArray(value)) return new Uint8Array(0);
  if (field.type !== 'int64') return value;
  const number = typeof value === 'number' ? value : (value as { toNumber(): number }).toNumber();
  if (!Number.isSafeInteger(number)) {
    throw new CorruptError(`${field.name} ${String(value)} is beyond 2^53`);
  }
  return number;
}
