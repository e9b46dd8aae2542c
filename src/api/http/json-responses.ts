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

/**
 * A response as one line of JSON. It leaves out only a key or value that a record does not have.
 */
export function formatResponse({ fields }: Schema, message: object, format: Format): string {
  const members: string[] = [];
  for (const field of fields) {
    const value = (message as Message)[field.name];
    if (value !== undefined) members.push(formatMember(field, value, format));
  }
  return `{${members.join(',')}}`;
}

function formatMember(field: Field, value: unknown, format: Format): string {
  if (value instanceof Uint8Array) return formatBytes(field, toBuffer(value), format);
  if (!Array.isArray(value)) return `"${field.name}":${formatValue(field, value, format)}`;
  return `"${field.name}":[${value.map((each) => formatValue(field, each, format)).join(',')}]`;
}

function formatValue({ type }: Field, value: unknown, format: Format): string {
  if (typeof type === 'object') return formatResponse(type, value as object, format);
  if (type === 'string') return JSON.stringify((value as string).toWellFormed());
  return type === 'int64' && format === 'base64' ? `"${value}"` : `${value}`;
}

/** Bytes that do not fit the format get another name. An error would block their reader for good. */
function formatBytes({ name, isValue }: Field, bytes: Buffer, format: Format): string {
  if (format === 'base64') return `"${name}":"${bytes.toString('base64')}"`;
  const asJson = isValue && format === 'json';
  if (!(asJson ? JsonReader.isJson(bytes) : isUtf8(bytes)))
    return `"${name}${BASE64_SUFFIX}":"${bytes.toString('base64')}"`;
  // JSON has line breaks only between its tokens. They would end a server-sent event.
  const text = bytes.toString();
  return `"${name}":${asJson ? text.replace(/[\r\n]+/g, '') : JSON.stringify(text)}`;
}
