// The sizes of whole fields, with a tag of one byte. Each function agrees with the method of
// `ProtobufWriter` that has its name.

import { uvarintBytes } from '../../codec/writer.ts';

export const integerSize = (value: number | undefined): number =>
  (value ?? 0) === 0 ? 0 : 1 + varintSize(value!);

export const presentIntegerSize = (value: number | undefined): number =>
  value == null ? 0 : 1 + varintSize(value);

export const boolSize = (value: boolean | undefined): number => (value ? 2 : 0);

export const presentBoolSize = (value: boolean | undefined): number => (value == null ? 0 : 2);

export const textSize = (text: string | undefined): number =>
  text?.length ? withHead(utf8Size(text)) : 0;

export const presentTextSize = (text: string | undefined): number =>
  text == null ? 0 : withHead(utf8Size(text));

export const bytesSize = (bytes: Uint8Array | undefined): number =>
  bytes?.length ? withHead(bytes.length) : 0;

export const presentBytesSize = (bytes: Uint8Array | undefined): number =>
  bytes == null ? 0 : withHead(bytes.length);

export const packedSize = (values: readonly number[] | undefined): number =>
  values?.length ? withHead(varintsSize(values)) : 0;

/** From field 16 on, a tag takes two bytes. */
export const withLongTag = (size: number): number => (size === 0 ? 0 : size + 1);

/** A value of this many bytes, behind its tag and length. */
export const withHead = (length: number): number => 1 + varintSize(length) + length;

export const varintsSize = (values: readonly number[]): number =>
  values.reduce((size, value) => size + varintSize(value), 0);

/** Negative numbers take ten bytes, as protobuf extends their sign to 64 bits. */
const varintSize = (value: number): number => (value < 0 ? 10 : uvarintBytes(value));

/** Half a surrogate pair is written as U+FFFD, three bytes, as `TextEncoder` does. */
export function utf8Size(text: string): number {
  let size = text.length;
  for (let i = 0; i < text.length; i++) {
    const unit = text.charCodeAt(i);
    if (unit < 0x80) continue;
    size += unit < 0x800 ? 1 : 2;
    // A pair of two units takes four bytes.
    if (unit >= 0xd800 && unit < 0xdc00 && isLowSurrogate(text.charCodeAt(i + 1))) i++;
  }
  return size;
}

const isLowSurrogate = (unit: number): boolean => unit >= 0xdc00 && unit < 0xe000;
