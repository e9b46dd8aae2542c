import { ApiError } from '../../../base/model/errors.ts';
import { NO_PRODUCER_ID, type Offset } from '../../../base/model/ids.ts';
import { MAX_ENTRIES } from '../../../base/rpc/api/message-limits.ts';
import type { KeyRecord, KeyVersion } from '../../../base/rpc/generated/varve/v1/key.ts';
import { beginsAppend } from '../../../core/records/append-id.ts';
import { RecordCursor } from '../../../core/records/record-cursor.ts';
import { MAX_DECOMPRESSED_BYTES } from '../../../core/records/record-times.ts';
import { splitBatches } from '../../../core/records/validate-batch.ts';
import type { Partition, ReadOptions } from '../../../core/replication/partition.ts';
import { type CachedRecords, sizeOf } from './record-cache.ts';

/** A response ends with the record that reaches this size. */
const RESPONSE_BYTES = 1024 * 1024;
/** Records that are at most this many offsets apart share a read. */
const NEAR = 32;
const ONE_BATCH: ReadOptions = { purpose: 'point', maxBytes: 1, isolation: 'read_committed' };
const NEIGHBOURS: ReadOptions = { ...ONE_BATCH, purpose: 'nearby', maxBytes: 64 * 1024 };
/** Each read of a file waits for a thread, so the reads for one response overlap. */
const READS_AT_A_TIME = 16;

export type PlacedRecord = Pick<KeyRecord, 'key' | 'value' | 'offset'>;

export interface FoundRecords {
  readonly records: KeyRecord[];
  /** How many of the offsets were read. */
  readonly count: number;
  /** The first of them whose record the log does not have. */
  readonly missing: Offset | undefined;
}

/**
 * Reads the committed records at these offsets, which rise or fall, until they fill a response.
 *
 * @throws ApiError
 */
export async function readRecords(
  partition: Partition,
  offsets: readonly Offset[],
  cache?: CachedRecords,
): Promise<FoundRecords> {
  const ascending = offsets[0]! > offsets.at(-1)! ? offsets.toReversed() : offsets;
  const records: KeyRecord[] = [];
  const atHand = new Map<number, KeyRecord>();
  const asked = new Set<number>();
  const find = (at: number): KeyRecord | undefined => atHand.get(at) ?? cache?.get(at);
  let span = 0;
  let missing: Offset | undefined;
  let count = 0;
  for (let bytes = 0; count < offsets.length && bytes < RESPONSE_BYTES; count++) {
    const at = offsets[count]!;
    let record = find(at);
    if (record === undefined && !asked.has(at)) {
      // The first read tells how large batches are, and how many more records the response is
      // likely to take.
      const fitting =
        span === 0 || bytes === 0 ? 1 : Math.ceil(((RESPONSE_BYTES - bytes) * count) / bytes);
      const next = offsets.slice(count, count + Math.min(fitting, READS_AT_A_TIME));
      const reads = readsFor(
        next.filter((each) => find(each) === undefined),
        span,
      );
      const readOne = ({ from, options }: PlannedRead) =>
        readFrom(partition, from, options, nextAmong(ascending));
      for (const found of await Promise.all(reads.map(readOne))) {
        span = Math.max(span, found.span);
        for (const each of found.records) {
          atHand.set(each.offset, each);
          cache?.add(each);
        }
      }
      for (const { from } of reads) asked.add(from);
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

interface PlannedRead {
  readonly from: Offset;
  options: ReadOptions;
}

/**
 * The first read is that of the first offset. Offsets that may share a batch of `span` offsets get
 * one read.
 */
function readsFor(offsets: readonly Offset[], span: number): PlannedRead[] {
  const reads: PlannedRead[] = [];
  for (const [index, from] of offsets.entries()) {
    const distance = from - (offsets[index - 1] ?? Number.NEGATIVE_INFINITY);
    if (Math.abs(distance) > Math.max(NEAR, span)) reads.push({ from, options: ONE_BATCH });
    else if (distance > 0 && distance <= NEAR) reads.at(-1)!.options = NEIGHBOURS;
  }
  return reads;
}

/**
 * What the log still has of the committed append that begins at an offset, and where that ends.
 * A batch may have many appends, each beginning with its id. In a mirror the last one may go on in the
 * next batch.
 *
 * @param count its number of records, if known. Later batches are read only for that many. Without
 *   it they are read while they are of the producer that wrote the first; an append has none.
 */
export async function readAppend(
  partition: Partition,
  at: Offset,
  count?: number,
): Promise<{ readonly records: KeyRecord[]; readonly endOffset: number }> {
  let records: KeyRecord[] = [];
  let copier: number | undefined;
  for (let from = at; ;) {
    const read = await readFrom(partition, from, ONE_BATCH, (offset) => Math.max(offset, from));
    copier ??= read.producerId;
    if (count === undefined && read.producerId !== copier) return { records, endOffset: from };
    const most = count ?? (copier === NO_PRODUCER_ID ? 1 : MAX_ENTRIES);
    const next = read.records.find((record) => record.offset > at && beginsAppend(record));
    const limit = from === at ? Number.POSITIVE_INFINITY : at + most;
    const endOffset = Math.min(next?.offset ?? read.nextOffset, limit);
    records = records.concat(read.records.filter(({ offset }) => offset < endOffset));
    if (next !== undefined || endOffset <= from || endOffset >= at + most)
      return { records, endOffset };
    from = endOffset as Offset;
  }
}

/** The version that these records leave for each of their keys. */
export function versionsOf(records: readonly PlacedRecord[], isTable: boolean): KeyVersion[] {
  const versions = records.map(({ key, value, offset }) => ({
    key,
    version: isTable && value === undefined ? undefined : offset,
  }));
  if (versions.length === 1) return versions;
  return [...byKey(versions).values()];
}

/** The last item of each key, in the order in which the keys first occur. */
export const byKey = <T extends { key: Uint8Array }>(items: readonly T[]): Map<string, T> =>
  new Map(items.map((each) => [Buffer.from(each.key).toString('latin1'), each]));

/**
 * Returns the first wanted offset from this one on; undefined if there is none. Its argument only
 * rises.
 */
type NextWanted = (from: number) => number | undefined;

function nextAmong(ascending: readonly number[]): NextWanted {
  let at = 0;
  return (from) => {
    while (at < ascending.length && ascending[at]! < from) at++;
    return ascending[at];
  };
}

interface BatchesRead {
  readonly records: KeyRecord[];
  /** The most offsets that one of the batches has. */
  readonly span: number;
  readonly nextOffset: number;
  /** That of the last batch. */
  readonly producerId: number;
}

async function readFrom(
  partition: Partition,
  from: Offset,
  options: ReadOptions,
  nextWanted: NextWanted,
): Promise<BatchesRead> {
  const read = await partition.read(from, options);
  const records: KeyRecord[] = [];
  let span = 1;
  let producerId: number = NO_PRODUCER_ID;
  // Retention may have deleted the record since the index was asked.
  if (!read.ok && from < partition.log.logStartOffset)
    return { records, span, nextOffset: from, producerId };
  if (!read.ok) throw new ApiError(read.error, read.detail);
  for (const batch of read.batches.flatMap(splitBatches)) {
    const { baseOffset, nextOffset } = batch;
    span = Math.max(span, nextOffset - baseOffset);
    producerId = batch.producerId;
    let wanted = nextWanted(baseOffset) ?? nextOffset;
    if (wanted >= nextOffset) continue;
    const cursor = new RecordCursor(batch, { maxDecompressedBytes: MAX_DECOMPRESSED_BYTES });
    while (wanted < nextOffset && cursor.advance()) {
      const { offset } = cursor;
      if (offset < wanted) continue;
      if (nextWanted(offset) === offset && cursor.hasKey) records.push(recordAt(cursor));
      wanted = nextWanted(offset + 1) ?? nextOffset;
    }
  }
  read.release?.();
  return { records, span, nextOffset: read.nextOffset, producerId };
}

/**
 * The record gets memory of its own, as the cache counts only its bytes. A view would keep its
 * whole batch, and a small `Buffer` the whole pool from which Node cut it.
 */
function recordAt({ key, value, headers, offset, timestamp }: RecordCursor): KeyRecord {
  let size = key!.length + (value?.length ?? 0);
  for (const header of headers) size += header.value?.length ?? 0;
  const memory = Buffer.allocUnsafeSlow(size);
  let end = 0;
  const copy = (bytes: Uint8Array | null): Uint8Array | undefined => {
    if (bytes === null) return undefined;
    memory.set(bytes, end);
    end += bytes.length;
    return memory.subarray(end - bytes.length, end);
  };
  return {
    key: copy(key)!,
    value: copy(value),
    headers: headers.map((header) => ({ key: header.key, value: copy(header.value) })),
    offset,
    timestampMs: timestamp,
  };
}
