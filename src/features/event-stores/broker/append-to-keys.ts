import { Compression } from '../../../base/codec/compression.ts';
import { TimeSlices } from '../../../base/env/time-slices.ts';
import type { Caller } from '../../../base/model/caller.ts';
import { ApiError, Errors } from '../../../base/model/errors.ts';
import type { Offset } from '../../../base/model/ids.ts';
import type {
  KeyAppend,
  KeyAppended,
  KeyRecord,
} from '../../../base/rpc/generated/varve/v1/key.ts';
import type { RequestMemory } from '../../../base/rpc/memory/request-memory.ts';
import type { PartitionMeters } from '../../../core/broker/monitoring/partition-meters.ts';
import { offsetOf, type Pointer } from '../../../core/log/derived/keys/entries.ts';
import type { Appended } from '../../../core/log/write/log-appender.ts';
import { withAppendId } from '../../../core/records/append-id.ts';
import { BatchBuilder } from '../../../core/records/batch-builder.ts';
import { withPrincipal } from '../../../core/records/principal-header.ts';
import type { AppendLink } from './append-link.ts';
import { checkDeduplicated, findOriginal } from './deduplication.ts';
import { idBytes, type KeyDeps, KeyedPartition } from './keyed-partition.ts';
import { byKey, type PlacedRecord, readAppend, versionsOf } from './stored-records.ts';

const DEFAULT_TIMEOUT_MS = 30_000;
/**
 * A smaller batch is covered by what its stream charges for a running append. So requests that are
 * still arriving cannot keep the many small appends of an accepted one from finishing.
 */
const CHARGED_FROM_BYTES = 512;

export interface AppendDeps extends KeyDeps {
  readonly memory: RequestMemory;
  readonly partitionMeters: PartitionMeters;
}

/** A further condition of an append, which may take time to decide. */
export interface AppendGuard {
  readonly keys: readonly Uint8Array[];
  /**
   * Returns undefined to let the append happen at once, or a promise after which it is asked again.
   *
   * @param newest the newest record of each of `keys`, committed or not
   * @throws ApiError to refuse the append
   */
  check(keyed: KeyedPartition, newest: readonly Pointer[]): Promise<void> | undefined;
}

/** An append has failed its conditions if `conflicts` is not empty. */
export type AppendResult = Omit<KeyAppended, 'correlationId' | 'error'>;

/**
 * Appends one batch if its conditions hold. The check sees records that are not committed yet, so
 * each response waits until the records that it rests on are.
 *
 * @throws ApiError
 */
export async function appendToKeys(
  deps: AppendDeps & { readonly caller: Pick<Caller, 'principal'> },
  append: KeyAppend,
  guard?: AppendGuard,
  link?: AppendLink,
): Promise<AppendResult> {
  const { records, conditions } = append;
  checkAppend(append);
  const keys = [...records, ...conditions].map(({ key }) => key);
  const keyed = new KeyedPartition(deps, append, keys, append.timeoutMs || DEFAULT_TIMEOUT_MS);
  if (keyed.isLookup) checkDeduplicated(keyed, append);
  const id = append.id === '' ? undefined : idBytes(append.id);
  // A repeat may name its keys in another order, and the index has an id under the first key.
  const idKeys = id === undefined ? [] : distinctKeys(records);
  const nowMs = deps.clock.wallMs();
  const { hasPrincipalHeader } = keyed.partition.log.config;
  const principal = hasPrincipalHeader ? deps.caller.principal : undefined;
  const batch = batchOf(keyed.isLookup ? records : withWriter(records, principal), id, nowMs);
  const bytes = batch.length < CHARGED_FROM_BYTES ? 0 : 2 * batch.length;
  if (bytes > 0 && !deps.memory.tryTake(bytes)) throw new ApiError(Errors.BROKER_OVERLOADED);
  try {
    // For each of `idKeys`, an entry of the id that is forgotten, or that of a write to other keys.
    const dismissed: Pointer[] = [];
    for (let tables = keyed.currentTables; ; tables = undefined) {
      tables ??= await keyed.tables();
      const hashes = conditions.map(({ key }) => tables.hashOfKey(key));
      for (const { key } of idKeys) hashes.push(tables.hashOfId(tables.hashOfKey(key), id!));
      if (guard !== undefined) for (const key of guard.keys) hashes.push(tables.hashOfKey(key));
      const newest = tables.newestAtHand(hashes) ?? (await tables.lookUp(hashes))();
      // From here to the append nothing waits, so no other record can come between.
      if (newest === undefined || keyed.currentTables !== tables) continue;
      // The id comes first: the version that a repeat expects is outdated by its own first attempt.
      // The first key comes last: under it any write with the id counts, whatever its other keys.
      let found = idKeys.length - 1;
      while (found >= 0 && newest[conditions.length + found]! <= (dismissed[found] ?? -1)) found--;
      if (found >= 0 && keyed.isLookup) {
        const original = await findOriginal(keyed, tables, hashes[0]!, newest[0]!, nowMs);
        if (original)
          return resultOf(keyed, placedAt(original.offset, records), true, original.timestampMs);
        if (original === null) dismissed[0] = newest[0]!;
        continue;
      }
      if (found >= 0) {
        // One look-up serves all keys, as thousands of them may have the id from other writes.
        const slices = new TimeSlices(deps.clock, deps.timers);
        for (; found >= 0; found--) {
          const pointer = newest[conditions.length + found]!;
          if (pointer <= (dismissed[found] ?? -1)) continue;
          const [{ key }, at] = [idKeys[found]!, offsetOf(pointer)];
          const isKnown = await slices.run(() => keyed.remembers(tables, key, at));
          if (isKnown === undefined) break;
          if (isKnown && found === 0) return await repeated(keyed, at, records);
          const result = isKnown && (await reordered(keyed, at, idKeys));
          if (result) return result;
          dismissed[found] = pointer;
        }
        continue;
      }
      const isMet = conditions.every(({ version }, at) => version === keyed.versionOf(newest[at]));
      if (!isMet) return await conflicting(keyed, append, newest);
      const checking = guard?.check(keyed, newest.slice(-guard.keys.length));
      if (checking !== undefined) {
        await checking;
        continue;
      }
      link?.check(keyed.partition.leader);
      const { baseOffset, lastOffset, logAppendTimeMs } = store(deps, keyed, batch, records.length);
      link?.end(true);
      await keyed.committed(lastOffset);
      const timestampMs = logAppendTimeMs < 0 ? nowMs : logAppendTimeMs;
      return { ...resultOf(keyed, placedAt(baseOffset, records), false, timestampMs), principal };
    }
  } finally {
    deps.memory.give(bytes);
  }
}

function checkAppend({ records, conditions, timeoutMs }: KeyAppend): void {
  const invalid = (detail: string): ApiError => new ApiError(Errors.INVALID_REQUEST, detail);
  if (records.length === 0) throw invalid('an append has no record; give at least one');
  if (timeoutMs < 0) throw invalid(`the timeout of an append is ${timeoutMs} ms; give 0 or more`);
  const wrong = conditions.find(({ version = 0 }) => version < 0);
  if (wrong !== undefined)
    throw invalid(
      `${wrong.version} is not a version; give one from 0, or none for a key without records`,
    );
}

function withWriter(records: readonly KeyRecord[], principal: string | undefined): KeyRecord[] {
  const bytes = principal === undefined ? undefined : Buffer.from(principal);
  return records.map((record) => ({ ...record, headers: withPrincipal(record.headers, bytes) }));
}

function batchOf(
  records: readonly KeyRecord[],
  id: Uint8Array | undefined,
  timestampMs: number,
): Uint8Array {
  const builder = new BatchBuilder({ compression: Compression.none });
  for (const { key, value = null, headers: given } of records) {
    const own = given.map((header) => ({ key: header.key, value: header.value ?? null }));
    const headers = withAppendId(own, builder.recordCount === 0 ? id : undefined);
    builder.append({ key, value, headers, timestampMs });
  }
  return builder.build();
}

function store(
  { partitionMeters }: AppendDeps,
  keyed: KeyedPartition,
  batch: Uint8Array,
  recordCount: number,
): Appended {
  const outcome = keyed.partition.append(batch, 'append', 'all');
  if (!outcome.ok) throw new ApiError(outcome.error, outcome.detail);
  const { producedRecords, producedBytes } = partitionMeters.of(keyed.partition.topicPartition);
  producedRecords.add(recordCount);
  producedBytes.add(batch.length);
  return outcome;
}

async function repeated(
  keyed: KeyedPartition,
  at: Offset,
  records: readonly KeyRecord[],
): Promise<AppendResult> {
  await keyed.committed(at);
  const { records: stored, endOffset } = await readAppend(keyed.partition, at, records.length);
  // Compaction and erasures remove records. The repeat then is all that tells of them.
  const given = placedAt(at, records);
  if (stored[0]?.offset !== at) return resultOf(keyed, given, true);
  const offsets = new Set(stored.map(({ offset }) => offset));
  const removed = given.filter(({ offset }) => offset < endOffset && !offsets.has(offset));
  return resultOf(
    keyed,
    [...stored, ...removed].sort((a, b) => a.offset - b.offset),
    true,
  );
}

/** The result of the append at an offset, if that has written just these distinct keys. */
async function reordered(
  keyed: KeyedPartition,
  at: Offset,
  ours: readonly Pick<KeyRecord, 'key'>[],
): Promise<AppendResult | undefined> {
  await keyed.committed(at);
  const { records: stored, endOffset } = await readAppend(keyed.partition, at);
  const theirs = byKey(stored);
  const isSame =
    theirs.size === ours.length && [...byKey(ours).keys()].every((key) => theirs.has(key));
  return isSame ? { ...resultOf(keyed, stored, true), endOffset } : undefined;
}

/** One record for each key. */
function distinctKeys(records: readonly KeyRecord[]): KeyRecord[] {
  const first = records[0]!.key;
  if (records.every(({ key }) => key === first || Buffer.compare(key, first) === 0))
    return [records[0]!];
  return [...byKey(records).values()];
}

async function conflicting(
  keyed: KeyedPartition,
  { conditions }: KeyAppend,
  newest: readonly Pointer[],
): Promise<AppendResult> {
  const failed = conditions.flatMap(({ key, version }, at) =>
    version === keyed.versionOf(newest[at]) ? [] : [{ key, pointer: newest[at]! }],
  );
  const last = failed.reduce((most, { pointer }) => Math.max(most, pointer), -1);
  if (last >= 0) await keyed.committed(offsetOf(last));
  // The expected version may be one that a successor of this leader has given out.
  await keyed.confirm();
  const conflicts = failed.map(({ key, pointer }) => ({ key, version: keyed.versionOf(pointer) }));
  return { versions: [], conflicts, duplicate: false, endOffset: 0 };
}

const placedAt = (baseOffset: Offset, records: readonly KeyRecord[]): PlacedRecord[] =>
  records.map(({ key, value }, index) => ({ key, value, offset: baseOffset + index }));

const resultOf = (
  { isTable }: KeyedPartition,
  records: readonly PlacedRecord[],
  duplicate: boolean,
  timestampMs?: number,
): AppendResult => ({
  versions: versionsOf(records, isTable),
  conflicts: [],
  duplicate,
  endOffset: records.at(-1)!.offset + 1,
  timestampMs,
});
