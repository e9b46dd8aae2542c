import type { Caller } from '../../../base/model/caller.ts';
import { ApiError, Errors } from '../../../base/model/errors.ts';
import type { Offset } from '../../../base/model/ids.ts';
import type { KeyRead, KeyRecords } from '../../../base/rpc/generated/varve/v1/key.ts';
import {
  type Hash,
  offsetOf,
  type Pointer,
  type PointerRange,
  pointerTo,
} from '../../../core/log/derived/keys/entries.ts';
import type { KeyTables } from '../../../core/log/derived/keys/key-tables.ts';
import type { ReadGates } from '../../../core/log/read/read-gates.ts';
import { idBytes, type KeyDeps, KeyedPartition } from './keyed-partition.ts';
import { type CachedRecords, type RecordCache, sizeOf } from './record-cache.ts';
import { type FoundRecords, readAppend, readRecords, versionsOf } from './stored-records.ts';

const MAX_EVENTS = 1_000;
const TIMEOUT_MS = 30_000;

export interface ReadDeps extends KeyDeps {
  readonly recordCache: RecordCache;
  readonly keyReads: ReadGates;
  readonly caller: Pick<Caller, 'signal'>;
}

/** The most records of the response to a read. */
export const limitOf = ({ limit }: KeyRead): number =>
  limit > 0 ? Math.min(limit, MAX_EVENTS) : MAX_EVENTS;

export type ReadResult = Omit<KeyRecords, 'correlationId' | 'error'>;

/**
 * Reads the committed events of a key, or its newest record in a table.
 *
 * @throws ApiError
 */
export async function readKey(deps: ReadDeps, read: KeyRead): Promise<ReadResult> {
  const { after = 0, before = 0, limit } = read;
  if (Math.min(after, before, limit) < 0) {
    throw new ApiError(
      Errors.INVALID_REQUEST,
      `after ${after}, before ${before} and limit ${limit} must not be below 0`,
    );
  }
  const keyed = new KeyedPartition(deps, read, [read.key], TIMEOUT_MS);
  keyed.requireCurrent();
  if (!read.stale) await keyed.confirm();
  if (read.stale && hasForeignAfter(keyed, read)) await keyed.confirm();
  if (hasForeignAfter(keyed, read))
    throw new ApiError(
      Errors.OFFSET_OUT_OF_RANGE,
      `\`after\` is ${after}, which is no version of ${keyed.name}, as the store was copied, restored or made anew; discard what came from the key's events, and read it without \`after\``,
    );
  if (keyed.isLookup) return announced(await lookUp(keyed, deps, read), read);
  for (;;) {
    const result = await readOnce(keyed, await keyed.tables(), deps, read);
    if (result !== undefined) return announced(result, read);
  }
}

export const hasForeignAfter = (keyed: KeyedPartition, { checkAfter, after }: KeyRead): boolean =>
  checkAfter === true && after !== undefined && keyed.isForeign(after);

/** Leaves out the records if they are more than the client wants without an announcement. */
function announced(result: ReadResult, { announceAboveBytes }: KeyRead): ReadResult {
  if (announceAboveBytes === undefined || result.records.length === 0) return result;
  const bytes = result.records.reduce((sum, record) => sum + sizeOf(record), 0);
  return bytes > announceAboveBytes
    ? { ...result, records: [], more: true, announcedBytes: bytes }
    : result;
}

/**
 * Reads from an ordinary topic. Its index may still have records that compaction or retention has
 * removed.
 */
async function lookUp(keyed: KeyedPartition, deps: ReadDeps, read: KeyRead): Promise<ReadResult> {
  const { partition, partitionCount } = keyed;
  const limit = limitOf(read);
  let { after = -1, before = Number.POSITIVE_INFINITY } = read;
  for (;;) {
    const tables = await keyed.tables();
    const from = pointerTo(Math.max(after + 1, partition.log.logStartOffset));
    const to = pointerTo(Math.min(before, partition.highWatermark));
    const range = { from, to, isBackwards: read.backwards, limit: limit + 1 };
    const pointers = await tables.find(tables.hashOfKey(read.key), range);
    if (pointers === undefined) continue;
    const { records, count } = await load(deps, keyed, pointers, limit);
    const more = pointers.length > count;
    // A client goes on from the last record, so a response without records must be the last one.
    if (records.length > 0 || !more) return { records, more, partitionCount };
    if (read.backwards) before = offsetOf(pointers[count - 1]!);
    else after = offsetOf(pointers[count - 1]!);
  }
}

/** Undefined if the index or the log has changed meanwhile. */
async function readOnce(
  keyed: KeyedPartition,
  tables: KeyTables,
  deps: ReadDeps,
  read: KeyRead,
): Promise<ReadResult | undefined> {
  const { partition, isTable } = keyed;
  const hash = tables.hashOfKey(read.key);
  const end = pointerTo(partition.highWatermark);
  const limit = limitOf(read);
  const markers = isTable ? [] : await tables.find(tables.hashOfMarker(hash), newestBefore(end));
  if (markers === undefined) return undefined;
  const [erasedVersion] = markers.map(offsetOf);
  const from = pointerTo(Math.max(read.after ?? -1, erasedVersion ?? -1) + 1);
  const to = Math.min(end, pointerTo(read.before ?? Number.POSITIVE_INFINITY));
  // One more than the limit tells whether there are more.
  const range = isTable
    ? newestBefore(end)
    : { from, to, isBackwards: read.backwards, limit: limit + 1 };
  const pointers = await tables.find(hash, range);
  if (pointers === undefined) return undefined;
  const reachesEnd =
    range.to === end && pointers.length > 0 && (range.isBackwards || pointers.length <= limit);
  const newest =
    isTable || reachesEnd
      ? [pointers.at(range.isBackwards ? 0 : -1)]
      : await tables.find(hash, newestBefore(end));
  if (newest === undefined) return undefined;
  const version = keyed.versionOf(newest[0]);
  const isWanted = !isTable || (version !== undefined && version !== read.after);
  const wanted = isWanted ? pointers : [];
  const cache = deps.recordCache.of(tables);
  const { records, missing } = await load(deps, keyed, wanted, limit, cache);
  if (missing !== undefined) return await missed(keyed, tables, hash, missing);
  const other = records.find(({ key }) => Buffer.compare(key, read.key) !== 0);
  if (other !== undefined) return await missed(keyed, tables, hash, other.offset as Offset);
  const result = { records, version, erasedVersion, more: wanted.length > records.length };
  if (read.appendId === '') return result;
  const stored = await tables.find(
    tables.hashOfId(hash, idBytes(read.appendId)),
    newestBefore(end),
  );
  if (stored === undefined) return undefined;
  if (stored.length === 0) return result;
  const at = offsetOf(stored[0]!);
  const isKnown = await keyed.remembers(tables, read.key, at);
  if (isKnown === undefined) return undefined;
  if (!isKnown) return result;
  const own = versionsOf((await readAppend(partition, at)).records, false).find(
    ({ key }) => Buffer.compare(key, read.key) === 0,
  );
  return { ...result, appendVersion: own?.version ?? at };
}

/** Passes the gate of the node's reads. Many may wait there, so they hold only their pointers. */
function load(
  { keyReads, caller }: ReadDeps,
  { partition }: KeyedPartition,
  pointers: readonly Pointer[],
  limit: number,
  cache?: CachedRecords,
): Promise<FoundRecords> {
  const read = (): Promise<FoundRecords> => {
    caller.signal.throwIfAborted();
    return readRecords(partition, pointers.slice(0, limit).map(offsetOf), cache);
  };
  const isEvicted = pointers.some((each) => partition.log.isEvicted(offsetOf(each)));
  return pointers.length === 0 ? read() : keyReads[isEvicted ? 'bucket' : 'disk'].run(read);
}

const newestBefore = (to: number): PointerRange => ({ from: 0, to, isBackwards: true, limit: 1 });

/**
 * The log does not have the record of an entry. That is right only if compaction has removed it for
 * a newer one.
 */
async function missed(
  { isTable }: KeyedPartition,
  tables: KeyTables,
  hash: Hash,
  at: Offset,
): Promise<undefined> {
  const newest = await tables.find(hash, newestBefore(Number.MAX_SAFE_INTEGER));
  if (newest !== undefined && (!isTable || offsetOf(newest[0] ?? -1) === at)) tables.misled(at);
  return undefined;
}
