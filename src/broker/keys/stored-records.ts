import { ApiError } from '../../model/errors.ts';
import type { Offset } from '../../model/ids.ts';
import { RecordCursor } from '../../records/record-cursor.ts';
import { MAX_DECOMPRESSED_BYTES } from '../../records/record-times.ts';
import { splitBatches } from '../../records/validate-batch.ts';
import type { Partition } from '../../replication/partition.ts';
import type { KeyRecord, KeyVersion } from '../../rpc/generated/varve/v1/key.ts';
import { type CachedRecords, sizeOf } from './record-cache.ts';

/** An answer ends with the record that reaches this size. */
const ANSWER_BYTES = 1024 * 1024;
/** Records that are at most this many offsets apart share a read of `JOINED_BYTES`. */
const NEAR = 32;
const JOINED_BYTES = 64 * 1024;

export interface FoundRecords {
  readonly records: KeyRecord[];
  /** How many of the offsets were read. */
  readonly count: number;
  /** The first of them whose record the log does not have. */
  readonly missing: Offset | undefined;
}

/**
 * Reads the committed records at these offsets, in their order, until they fill an answer.
 *
 * @throws ApiError
 */
export async function readRecords(
  partition: Partition,
  offsets: readonly Offset[],
  cache?: CachedRecords,
): Promise<FoundRecords> {
  const wanted = new Set<number>(offsets);
  const records: KeyRecord[] = [];
  let atHand = new Map<number, KeyRecord>();
  let missing: Offset | undefined;
  let count = 0;
  for (let bytes = 0; count < offsets.length && bytes < ANSWER_BYTES; count++) {
    const at = offsets[count]!;
    let record = atHand.get(at) ?? cache?.get(at);
    if (record === undefined) {
      const distance = (offsets[count + 1] ?? -1) - at;
      const maxBytes = distance > 0 && distance <= NEAR ? JOINED_BYTES : 1;
      atHand = await readFrom(partition, at, maxBytes, (each) => wanted.has(each));
      for (const each of atHand.values()) cache?.add(each);
      record = atHand.get(at);
    }
    if (record === undefined) {
      missing ??= at;
      continue;
    }
    records.push(record);
    bytes += sizeOf(record);
  }
  return { records, count, missing };
}

/** The records of the committed batch that holds an offset, from that offset on. */
export async function readBatch(partition: Partition, at: Offset): Promise<KeyRecord[]> {
  return [...(await readFrom(partition, at, 1, (each) => each >= at)).values()];
}

/** The version that these records, which have their offsets, leave for each of their keys. */
export function versionsOf(records: readonly KeyRecord[], isTable: boolean): KeyVersion[] {
  const versions = new Map<string, KeyVersion>();
  for (const { key, value, offset } of records) {
    const text = Buffer.from(key.buffer, key.byteOffset, key.length).toString('latin1');
    versions.set(text, { key, version: isTable && value === undefined ? undefined : offset });
  }
  return [...versions.values()];
}

async function readFrom(
  partition: Partition,
  from: Offset,
  maxBytes: number,
  isWanted: (at: Offset) => boolean,
): Promise<Map<number, KeyRecord>> {
  const read = await partition.read(from, { maxBytes, isolation: 'read_committed' });
  const records = new Map<number, KeyRecord>();
  // Retention may have deleted the record since the index was asked.
  if (!read.ok && from < partition.log.logStartOffset) return records;
  if (!read.ok) throw new ApiError(read.error, read.detail);
  for (const batch of read.batches.flatMap(splitBatches)) {
    const cursor = new RecordCursor(batch, { maxDecompressedBytes: MAX_DECOMPRESSED_BYTES });
    while (cursor.advance()) {
      if (!isWanted(cursor.offset) || !cursor.hasKey) continue;
      // The bytes are copied, as a view would keep its whole batch in memory.
      records.set(cursor.offset, {
        key: copy(cursor.key)!,
        value: copy(cursor.value),
        headers: cursor.headers.map(({ key, value }) => ({ key, value: copy(value) })),
        offset: cursor.offset,
        timestampMs: cursor.timestamp,
      });
    }
  }
  read.release?.();
  return records;
}

const copy = (bytes: Uint8Array | null): Uint8Array | undefined =>
  bytes === null ? undefined : Buffer.from(bytes);
