import type * as protobuf from 'protobufjs';
import { assert } from '../../base/model/assert.ts';
import { RECORDS_PROTO, recordMethods } from '../../base/rpc/api/record-service.ts';
import type { Method } from '../../base/rpc/method.ts';
import { protoTypes } from '../../base/rpc/protobuf/proto-types.ts';
import { type Label, labelOf } from './json-writer.ts';

/** How keys and values stand in JSON. `base64` is protobuf's standard JSON. */
export const FORMATS = ['text', 'json', 'base64'] as const;
export type Format = (typeof FORMATS)[number];

/** Ends the name of a field of bytes that is in base64, whatever the format. */
export const BASE64_SUFFIX = 'Base64';

export type Message = Record<string, unknown>;

type Scalar = 'string' | 'bool' | 'int32' | 'int64' | 'bytes';

const DEFAULTS = { string: '', bool: false, int32: 0, int64: 0, bytes: new Uint8Array(0) };

export interface Field {
  readonly name: string;
  readonly label: Label;
  readonly type: Scalar | Schema;
  readonly isRepeated: boolean;
  /** The value of a record, which the format `json` writes as JSON. */
  readonly isValue: boolean;
}

/** A message of the `.proto` file, as far as JSON needs it. */
export interface Schema {
  readonly fields: readonly Field[];
  /** By each name that a request may use. */
  readonly byName: ReadonlyMap<string, Field>;
  readonly defaults: Readonly<Message>;
}

export interface JsonMethod {
  readonly method: Method<object, object>;
  readonly request: Schema;
  readonly response: Schema;
}

function schemaOf(message: protobuf.Type): Schema {
  const byName = new Map<string, Field>();
  const defaults: Message = {};
  const fields = message.fieldsArray.map(({ name, type, resolvedType, repeated, partOf }) => {
    assert(type in DEFAULTS || resolvedType !== null, 'JSON knows the type of each field');
    const scalar = type as Scalar;
    const field: Field = {
      name,
      label: labelOf(name),
      type: resolvedType === null ? scalar : schemaOf(resolvedType as protobuf.Type),
      isRepeated: repeated,
      isValue: /^values?$/.test(name) && message.name !== 'Header',
    };
    byName.set(name, field).set(name.replace(/[A-Z]/g, '_$&').toLowerCase(), field);
    if (type === 'bytes') byName.set(name + BASE64_SUFFIX, field);
    if (repeated) defaults[name] = [];
    else defaults[name] = partOf === null ? DEFAULTS[scalar] : undefined;
    return field;
  });
  return { fields, byName, defaults };
}

const messageType = protoTypes(RECORDS_PROTO, 'varve.records.v1');

/** The calls of the HTTP API, by path. */
export const jsonMethods: ReadonlyMap<string, JsonMethod> = new Map(
  Object.values(recordMethods).map((method) => {
    const name = method.path.split('/').at(-1);
    const request = schemaOf(messageType(`${name}Request`));
    const response = schemaOf(messageType(`${name}Response`));
    return [method.path, { method, request, response }];
  }),
);
