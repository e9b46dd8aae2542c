import type { ByteReader } from '../../base/codec/reader.ts';
import type { FrameWriter } from './frame-writer.ts';
import { skipTags } from './message-codec.ts';

/** The start of every request. */
export interface RequestHeader {
  readonly apiKey: number;
  readonly apiVersion: number;
  /** The response repeats it. */
  readonly correlationId: number;
}

/** Reads the part that all versions of all requests have in common. */
export function readRequestHeader(reader: ByteReader): RequestHeader {
  return { apiKey: reader.int16(), apiVersion: reader.int16(), correlationId: reader.int32() };
}

/**
 * Accepts text that is not UTF-8, which some clients send as their id. The id is only for display.
 */
const anyText = new TextDecoder();
/** The rest is cut. Decoding may triple it, and it must fit into responses as part of a member's id. */
const MAX_ID_BYTES = 4096;

/**
 * Reads the rest of the header: the client id and the tagged fields. The length of the id is an
 * int16 in flexible versions too (KIP-482). No tagged field is known.
 */
export function readClientId(reader: ByteReader, isFlexible: boolean): string {
  const length = reader.int16();
  const clientId =
    length === -1 ? '' : anyText.decode(reader.view(length).subarray(0, MAX_ID_BYTES));
  if (isFlexible) skipTags(reader);
  return clientId;
}

/**
 * @param isFlexible whether an empty list of tagged fields follows; never for ApiVersions (KIP-511)
 */
export function writeResponseHeader(
  writer: FrameWriter,
  correlationId: number,
  isFlexible: boolean,
): void {
  writer.fields.int32(correlationId);
  if (isFlexible) writer.fields.uvarint(0);
}
