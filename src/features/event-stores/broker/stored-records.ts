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
/** Records that are at most this far apart share a read, which costs more than these bytes. */
const NEAR_BYTES = 24 * 1024;
/** How far the records of one read may reach. */
const READ_BYTES = 64 * 1024;
const ONE_BATCH: ReadOptions = { purpose: 'point', maxBytes: 1, isolation: 'read_committed' };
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
  /** Undefined for an offset that was read, and has no record. */
  const atHand = new Map<number, KeyRecord | undefined>();
  const isUnread = (at: number): boolean => !atHand.has(at) && cache?.get(at) === undefined;
  let sizes: Sizes | undefined;
  const read = async ({ from, options }: PlannedRead): Promise<void> => {
    const found = await readFrom(partition, from, options, nextAmong(ascending), !!cache);
    const next = nextAmong(ascending);
    for (let at = next(from); at === from || at! < found.nextOffset; at = next(at! + 1))
      if (!atHand.has(at!)) atHand.set(at!, undefined);
    for (const record of found.records) {
      atHand.set(record.offset, record);
      cache?.add(record);
    }
    sizes = found.sizes ?? sizes;
  };
  let missing: Offset | undefined;
  let count = 0;
  for (let bytes = 0; count < offsets.length && bytes < RESPONSE_BYTES; count++) {
    const at = offsets[count]!;
    // The first read tells how large batches are, and how many more records the response is likely
    // to take.
    if (sizes !== undefined && bytes > 0 && isUnread(at)) {
      const fitting = Math.ceil(((RESPONSE_BYTES - bytes) * count) / bytes);
      const next = offsets
        .slice(count, count + fitting)
        .values()
        .filter(isUnread);
      await Promise.all(readsFor(next, sizes).map(read));
    }
    let record = atHand.get(at) ?? cache?.get(at);
    if (record === undefined && !atHand.has(at)) {
      await read({ from: at, options: ONE_BATCH });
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
  readonly options: ReadOptions;
}

/** The bytes that an offset and a batch take on average. */
interface Sizes {
  readonly offset: number;
  readonly batch: number;
}

/** The reads that probably bring the first of these offsets, which rise or fall. */
function readsFor(offsets: Iterable<Offset>, sizes: Sizes): PlannedRead[] {
  const bytesBetween = (a: Offset, b: Offset): number => Math.abs(a - b) * sizes.offset;
  // Large batches are read one by one.
  const isLarge = sizes.batch > READ_BYTES / 2;
  const runs: { readonly first: Offset; last: Offset }[] = [];
  for (const at of offsets) {
    const run = runs.at(-1);
    const isNear =
      run !== undefined &&
      bytesBetween(run.last, at) <= Math.max(NEAR_BYTES, sizes.batch) &&
      (isLarge || bytesBetween(run.first, at) <= READ_BYTES);
    if (isNear) run.last = at;
    else if (runs.length === READS_AT_A_TIME) break;
    else runs.push({ first: at, last: at });
  }
  return runs.map(({ first, last }) => {
    if (first === last || isLarge) return { from: first, options: ONE_BATCH };
    // The run begins and ends within a batch, and the sizes are only a guess.
    const maxBytes = Math.ceil(1.25 * bytesBetween(first, last) + 2 * sizes.batch);
    const from = Math.min(first, last) as Offset;
    return { from, options: { ...ONE_BATCH, purpose: 'nearby', maxBytes } };
  });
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
  /** Undefined if there was no batch. */
  readonly sizes: Sizes | undefined;
  readonly nextOffset: number;
  /** That of the last batch. */
  readonly producerId: number;
}

async function readFrom(
  partition: Partition,
  from: Offset,
  options: ReadOptions,
  nextWanted: NextWanted,
  isKept = false,
): Promise<BatchesRead> {
  const read = await partition.read(from, options);
  const records: KeyRecord[] = [];
  let producerId: number = NO_PRODUCER_ID;
  // Retention may have deleted the record since the index was asked.
  if (!read.ok && from < partition.log.logStartOffset)
    return { records, sizes: undefined, nextOffset: from, producerId };
  if (!read.ok) throw new ApiError(read.error, read.detail);
  const batches = read.batches.flatMap(splitBatches);
  const span = (batches.at(-1)?.nextOffset ?? 0) - (batches[0]?.baseOffset ?? 0);
  const sizes =
    span > 0 ? { offset: read.bytes / span, batch: read.bytes / batches.length } : undefined;
  for (const batch of batches) {
    const { baseOffset, nextOffset } = batch;
    producerId = batch.producerId;
    let wanted = nextWanted(baseOffset) ?? nextOffset;
    if (wanted >= nextOffset) continue;
    const cursor = new RecordCursor(batch, { maxDecompressedBytes: MAX_DECOMPRESSED_BYTES });
    while (wanted < nextOffset && cursor.advanceTo(wanted)) {
      const { offset } = cursor;
      if (nextWanted(offset) === offset && cursor.hasKey) records.push(recordAt(cursor, isKept));
      wanted = nextWanted(offset + 1) ?? nextOffset;
    }
  }
  read.release?.();
  return { records, sizes, nextOffset: read.nextOffset, producerId };
}

/**
 * A view would keep the whole batch. A record that the cache keeps does not even come from Node's
 * pool of small buffers, as the cache counts only its own bytes.
 */
function recordAt(
  { key, value, headers, offset, timestamp }: RecordCursor,
  isKept: boolean,
): KeyRecord {
  let size = key!.length + (value?.length ?? 0);
  for (const header of headers) size += header.value?.length ?? 0;
  const memory = isKept ? Buffer.allocUnsafeSlow(size) : Buffer.allocUnsafe(size);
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
