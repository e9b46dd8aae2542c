import { Compression } from '../../base/codec/compression.ts';
import { Errors, type ProtocolError } from '../../base/model/errors.ts';
import {
  BATCH_HEADER_BYTES,
  BATCH_MAGIC,
  BatchAttribute,
  BatchField,
  batchSizeAt,
} from '../../core/records/batch-view.ts';

/** Clients may send zstd from this version of Produce on (KIP-110). */
const ZSTD_SINCE = 7;

/**
 * Returns the batch of a partition, or the error if there is not exactly one. Produce requests
 * carry one batch for each partition from version 3 on. The log checks everything else about the
 * batch.
 */
export function onlyBatch(
  records: Uint8Array | undefined,
  version: number,
): Uint8Array | ProtocolError {
  if (records === undefined || records.length < BATCH_HEADER_BYTES) return Errors.INVALID_RECORD;
  if (records[BatchField.magic] !== BATCH_MAGIC) return Errors.INVALID_RECORD;
  if (batchSizeAt(records, 0) !== records.length) return Errors.INVALID_RECORD;
  const codec = records[BatchField.attributes + 1]! & BatchAttribute.codecMask;
  return codec === Compression.zstd && version < ZSTD_SINCE
    ? Errors.UNSUPPORTED_COMPRESSION_TYPE
    : records;
}
