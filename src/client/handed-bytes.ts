import { toBuffer } from '../base/rpc/plain-bytes.ts';
import type { RecordHeader } from '../core/records/record.ts';

// The application gets all bytes as a `Buffer`. `toString()` of a plain `Uint8Array` lists numbers,
// which would pass for a key or a text.

export const asBuffer = (bytes: Uint8Array): Uint8Array =>
  bytes instanceof Buffer ? bytes : toBuffer(bytes);

/** A key or a value from a message of the protocol. */
export const handedBytes = (bytes: Uint8Array | undefined): Uint8Array | null =>
  bytes === undefined ? null : asBuffer(bytes);

/** The headers from a message of the protocol. */
export const handedHeaders = (
  headers: readonly { readonly key: string; readonly value?: Uint8Array | undefined }[],
): RecordHeader[] => headers.map(({ key, value }) => ({ key, value: handedBytes(value) }));
