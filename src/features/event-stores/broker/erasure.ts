import { CorruptError } from '../../../base/codec/reader.ts';
import type { Refusal } from '../../../base/model/refusal.ts';
import type { KeyRecord } from '../../../base/rpc/generated/varve/v1/key.ts';
import { ERASE_HEADER, isEraseMarker, markersIn } from '../../../core/records/erase-marker.ts';
import { RecordCursor } from '../../../core/records/record-cursor.ts';
import { MAX_DECOMPRESSED_BYTES } from '../../../core/records/record-times.ts';
import { refusalOfCorrupt, splitBatches } from '../../../core/records/validate-batch.ts';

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
  for (const record of records) if (isMarker(record)) erasure = withKey(record.key, erasure);
  return erasure;
}

const isMarker = ({ value, headers }: KeyRecord): boolean =>
  value === undefined && headers.some((header) => header.key === ERASE_HEADER);

/** The keys that the markers of one write erase. */
export class ErasedKeys {
  /** Whether a marker follows an event of its key within the write. */
  hasOwnEvents = false;
  readonly #erased = new Set<string>();
  readonly #written = new Set<string>();

  static ofRecords(records: readonly KeyRecord[]): ErasedKeys {
    const erased = new ErasedKeys();
    for (const record of records) erased.#add(record.key, isMarker(record));
    return erased;
  }

  static ofBatches(records: Uint8Array): ErasedKeys {
    const erased = new ErasedKeys();
    try {
      for (const batch of splitBatches(records)) {
        const cursor = new RecordCursor(batch, { maxDecompressedBytes: MAX_DECOMPRESSED_BYTES });
        while (cursor.advance()) if (cursor.hasKey) erased.#add(cursor.key!, isEraseMarker(cursor));
      }
    } catch (error) {
      // The log refuses such a batch, and says what is wrong with it.
      if (!(error instanceof CorruptError)) throw error;
    }
    return erased;
  }

  get keys(): Uint8Array[] {
    return Array.from(this.#erased, (text) => Buffer.from(text, 'latin1'));
  }

  #add(key: Uint8Array, isMarker: boolean): void {
    const text = Buffer.from(key).toString('latin1');
    this.hasOwnEvents ||= isMarker && this.#written.has(text);
    (isMarker ? this.#erased : this.#written).add(text);
  }
}

function withKey(key: Uint8Array, erasure: Erasure = { markers: 0, keys: [] }): Erasure {
  if (erasure.markers++ < MAX_NAMED_KEYS)
    erasure.keys.push(`${Buffer.from(key.subarray(0, MAX_NAMED_KEY_BYTES))}`);
  return erasure;
}
