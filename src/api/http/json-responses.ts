import { isUtf8 } from 'node:buffer';
import { toBuffer } from '../../base/rpc/plain-bytes.ts';
import { JsonReader } from './json-reader.ts';
import {
  BASE64_SUFFIX,
  type Field,
  type Format,
  type Message,
  type Schema,
} from './json-schema.ts';
import { JsonWriter } from './json-writer.ts';

export interface Formatted<Response> {
  readonly response: Response;
  /** The result of `formatResponse`. */
  readonly line: Uint8Array;
}

/** Shared, as a response is written without a pause. */
const writer = new JsonWriter();

/**
 * A response as one line of JSON, with its line break. It leaves out only a key or value that a
 * record does not have.
 */
export function formatResponse(schema: Schema, message: object, format: Format): Uint8Array {
  return writer.line(() => writeMessage(schema, message as Message, format));
}

// Hot path: runs once per record.
function writeMessage({ fields }: Schema, message: Message, format: Format): void {
  let isFirst = true;
  writer.character('{');
  for (const field of fields) {
    const value = message[field.name];
    if (value === undefined) continue;
    if (!isFirst) writer.character(',');
    isFirst = false;
    if (field.type === 'bytes') {
      writeBytes(field, value as Uint8Array, format);
      continue;
    }
    writer.label(field.label);
    if (field.isRepeated) writeList(field, value as unknown[], format);
    else writeValue(field, value, format);
  }
  writer.character('}');
}

function writeList(field: Field, values: readonly unknown[], format: Format): void {
  writer.character('[');
  for (let at = 0; at < values.length; at++) {
    if (at > 0) writer.character(',');
    writeValue(field, values[at], format);
  }
  writer.character(']');
}

function writeValue({ type }: Field, value: unknown, format: Format): void {
  if (typeof type === 'object') writeMessage(type, value as Message, format);
  else if (type === 'string') writer.string(value as string);
  else if (type === 'bool') writer.ascii(`${value}`);
  else if (type === 'int64' && format === 'base64') writer.string(`${value}`);
  else writer.integer(value as number);
}

/** Bytes that do not fit the format get another name. An error would block their reader for good. */
function writeBytes({ name, label, isValue }: Field, bytes: Uint8Array, format: Format): void {
  const asJson = isValue && format === 'json';
  if (format !== 'base64' && (asJson ? JsonReader.isJson(bytes) : isUtf8(bytes))) {
    writer.label(label);
    if (asJson) writer.json(bytes);
    else writer.text(bytes);
    return;
  }
  const suffix = format === 'base64' ? '' : BASE64_SUFFIX;
  writer.ascii(`"${name}${suffix}":"${toBuffer(bytes).toString('base64')}"`);
}
