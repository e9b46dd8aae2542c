import { Compression } from '../../../base/codec/compression.ts';
import { TimeSlices } from '../../../base/env/time-slices.ts';
import type { Caller } from '../../../base/model/caller.ts';
import { ApiError, Errors } from '../../../base/model/errors.ts';
import { SHARED_BATCHES_LEVEL } from '../../../base/model/features.ts';
import type { Offset } from '../../../base/model/ids.ts';
import type {
  KeyAppend,
  KeyAppended,
  KeyRecord,
} from '../../../base/rpc/generated/varve/v1/key.ts';
import type { RequestMemory } from '../../../base/rpc/memory/request-memory.ts';
import type { PartitionMeters } from '../../../core/broker/monitoring/partition-meters.ts';
import { offsetOf, type Pointer } from '../../../core/log/derived/keys/entries.ts';
import type { AppendOutcome } from '../../../core/log/write/log-appender.ts';
import { metadataLevel } from '../../../core/metadata/image.ts';
import { withAppendId } from '../../../core/records/append-id.ts';
import { BatchBuilder } from '../../../core/records/batch-builder.ts';
import { BATCH_HEADER_BYTES } from '../../../core/records/batch-view.ts';
import { withPrincipal } from '../../../core/records/principal-header.ts';
import { mostBytesOf, type NewRecord } from '../../../core/records/record.ts';
import type { AppendLink } from './append-link.ts';
import { checkDeduplicated, findOriginal } from './deduplication.ts';
import { idBytes, type KeyDeps, KeyedPartition } from './keyed-partition.ts';
import { SHARED_BYTES, SharedBatch, type Stored } from './shared-batch.ts';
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
 * Stores an append if its conditions hold. The check sees records that are not committed yet, so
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
  const hasOneKey = keys.every((key) => isSame(key, keys[0]!));
  const keyed = new KeyedPartition(deps, append, keys, append.timeoutMs || DEFAULT_TIMEOUT_MS);
  if (keyed.isLookup) checkDeduplicated(keyed, append);
  const id = append.id === '' ? undefined : idBytes(append.id);
  // A repeat may name its keys in another order, and the index has an id under the first key.
  const idKeys = id === undefined ? [] : hasOneKey ? [records[0]!] : [...byKey(records).values()];
  const nowMs = deps.clock.wallMs();
  const { hasPrincipalHeader } = keyed.partition.log.config;
  const principal = hasPrincipalHeader ? deps.caller.principal : undefined;
  const written = recordsOf(keyed, records, id, principal, nowMs);
  const size = written.reduce((sum, record) => sum + mostBytesOf(record), 0);
  const bytes = size < CHARGED_FROM_BYTES ? 0 : 2 * size;
  const isSimple = hasOneKey && guard === undefined;
  let mayShare = isSimple && !link && size < SHARED_BYTES / 2 && canShare(deps, keyed, append);
  if (bytes > 0 && !deps.memory.tryTake(bytes)) throw new ApiError(Errors.BROKER_OVERLOADED);
  try {
    // For each of `idKeys`, an entry of the id that is forgotten, or that of a write to other keys.
    const dismissed: Pointer[] = [];
    for (let tables = keyed.currentTables; ; tables = undefined) {
      tables ??= await keyed.tables();
      const ofKey = tables.hashOfKey(keys[0]!);
      const hashOf = (key: Uint8Array) => (isSimple ? ofKey : tables.hashOfKey(key));
      const hashes = conditions.map(({ key }) => hashOf(key));
      for (const { key } of idKeys) hashes.push(tables.hashOfId(hashOf(key), id!));
      if (guard !== undefined) for (const key of guard.keys) hashes.push(hashOf(key));
      SharedBatch.makeWay(keyed.partition, mayShare ? ofKey : undefined);
      let newest = tables.newestAtHand(hashes, isSimple ? ofKey : undefined);
      if (newest === undefined) {
        const withMemory = await tables.lookUp(hashes);
        SharedBatch.makeWay(keyed.partition, mayShare ? ofKey : undefined);
        newest = withMemory();
      }
      // From here to the write or the shared batch nothing waits, so no record can come between.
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
      if (mayShare) {
        const checkedMs = deps.clock.wallMs();
        for (const record of written) record.timestampMs = checkedMs;
        const stored = await SharedBatch.join(
          { keyed, ofKey, records: written, bytes: size },
          deps.timers,
          (all, allBytes, isShared) => {
            const outcome = store(deps, keyed, all, allBytes, isShared ? 'shared' : 'append');
            return outcome.ok ? outcome : undefined;
          },
        );
        if (stored !== undefined) return succeeded(keyed, records, stored, principal);
        mayShare = false;
        continue;
      }
      link?.check(keyed.partition.leader);
      const outcome = store(deps, keyed, written, size, 'append');
      if (!outcome.ok) throw new ApiError(outcome.error, outcome.detail);
      const { baseOffset, lastOffset, logAppendTimeMs } = outcome;
      link?.end(true);
      await keyed.committed(lastOffset);
      const timestampMs = logAppendTimeMs < 0 ? written[0]!.timestampMs : logAppendTimeMs;
      return succeeded(keyed, records, { baseOffset, timestampMs }, principal);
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

/**
 * For an append to one key. Within a batch only its id tells where it begins, so its first record must
 * not go before the others. The compaction of a table would do that, as would erasing one of two keys.
 */
const canShare = (
  { replicas }: AppendDeps,
  { isLookup, isTable }: KeyedPartition,
  { id, records }: KeyAppend,
): boolean =>
  id !== '' &&
  !isLookup &&
  (!isTable || records.length === 1) &&
  metadataLevel(replicas.image) >= SHARED_BATCHES_LEVEL;

const isSame = (a: Uint8Array, b: Uint8Array): boolean => a === b || Buffer.compare(a, b) === 0;

/** The records as the log gets them. */
function recordsOf(
  { isLookup }: KeyedPartition,
  records: readonly KeyRecord[],
  id: Uint8Array | undefined,
  principal: string | undefined,
  timestampMs: number,
): (NewRecord & { timestampMs: number })[] {
  const writer = principal === undefined ? undefined : Buffer.from(principal);
  return records.map(({ key, value = null, headers: given }, at) => {
    const own = given.map((header) => ({ key: header.key, value: header.value ?? null }));
    const named = isLookup ? own : withPrincipal(own, writer);
    return { key, value, headers: withAppendId(named, at === 0 ? id : undefined), timestampMs };
  });
}

function store(
  { partitionMeters }: AppendDeps,
  { partition }: KeyedPartition,
  records: readonly NewRecord[],
  bytes: number,
  origin: 'append' | 'shared',
): AppendOutcome {
  const builder = new BatchBuilder({ compression: Compression.none }, BATCH_HEADER_BYTES + bytes);
  for (const record of records) builder.append(record);
  const batch = builder.build();
  const outcome = partition.append(batch, origin, 'all');
  if (!outcome.ok) return outcome;
  const { producedRecords, producedBytes } = partitionMeters.of(partition.topicPartition);
  producedRecords.add(records.length);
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
  const isRepeat =
    theirs.size === ours.length && [...byKey(ours).keys()].every((key) => theirs.has(key));
  return isRepeat ? { ...resultOf(keyed, stored, true), endOffset } : undefined;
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

const succeeded = (
  keyed: KeyedPartition,
  records: readonly KeyRecord[],
  { baseOffset, timestampMs }: Stored,
  principal: string | undefined,
): AppendResult => resultOf(keyed, placedAt(baseOffset, records), false, timestampMs, principal);

const resultOf = (
  { isTable }: KeyedPartition,
  records: readonly PlacedRecord[],
  duplicate: boolean,
  timestampMs?: number,
  principal?: string,
): AppendResult => ({
  versions: versionsOf(records, isTable),
  conflicts: [],
  duplicate,
  endOffset: records.at(-1)!.offset + 1,
  timestampMs,
  principal,
});
