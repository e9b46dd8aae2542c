import { CorruptError } from '../../codec/reader.ts';
import type { Refusal } from '../../model/refusal.ts';
import { ERASE_HEADER, markersIn } from '../../records/erase-marker.ts';
import { refusalOfCorrupt, splitBatches } from '../../records/validate-batch.ts';
import type { KeyRecord } from '../../rpc/generated/varve/v1/key.ts';

const MAX_NAMED_KEYS = 50;
const MAX_NAMED_KEY_BYTES = 200;

/**
 * What one write erases in an event store, as the audit log tells it. It holds no view of the
 * request.
 */
export interface Erasure {
  markers: number;
  /** The first ones. */
  readonly keys: string[];
}

/**
 * Undefined if the batches have no marker. Batches that cannot be read are refused here, as they
 * might hide one.
 */
export function erasureOfBatches(records: Uint8Array): Erasure | Refusal | undefined {
  let erasure: Erasure | undefined;
  try {
    for (const batch of splitBatches(records))
      for (const { key } of markersIn(batch)) erasure = withKey(key, erasure);
  } catch (error) {
    if (!(error instanceof CorruptError)) throw error;
    return refusalOfCorrupt(error);
  }
  return erasure;
}

export function erasureOfRecords(records: readonly KeyRecord[]): Erasure | undefined {
  let erasure: Erasure | undefined;
  for (const { key, value, headers } of records)
    if (value === undefined && headers.some((header) => header.key === ERASE_HEADER))
      erasure = withKey(key, erasure);
  return erasure;
}

function withKey(key: Uint8Array, erasure: Erasure = { markers: 0, keys: [] }): Erasure {
  if (erasure.markers++ < MAX_NAMED_KEYS)
    erasure.keys.push(`${Buffer.from(key.subarray(0, MAX_NAMED_KEY_BYTES))}`);
  return erasure;
}
