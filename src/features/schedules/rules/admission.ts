import { partitionForKey } from '../../../base/codec/murmur2.ts';
import { secondsMistake } from '../../../base/codec/schedule-input.ts';
import { ByteWriter } from '../../../base/codec/writer.ts';
import { ApiError, Errors } from '../../../base/model/errors.ts';
import type { TopicId } from '../../../base/model/ids.ts';
import { type Refusal, refuse } from '../../../base/model/refusal.ts';
import {
  MAX_ID_BYTES,
  MAX_REPEATING_ENTRIES,
  MAX_SCHEDULE_MS,
  MAX_SCHEDULED_BYTES,
  MAX_SERIAL,
  repeats,
  scheduleEntryBytes,
} from '../../../base/rpc/api/schedule-service.ts';
import { toErrorMessage } from '../../../base/rpc/error-message.ts';
import type {
  ScheduleEntry,
  ScheduleRefusal,
  ScheduleRequest,
  ScheduleResponse,
} from '../../../base/rpc/generated/varve/v1/schedule.ts';
import { keyHash } from '../../../core/log/format/key-hash.ts';
import { hasVersions, isCompacted, type TopicLogConfig } from '../../../core/log/topic-config.ts';
import { COORDINATOR_TOPICS } from '../../../core/metadata/image.ts';
import { BATCH_HEADER_BYTES } from '../../../core/records/batch-view.ts';
import { RepeatAdmission } from './repeat-admission.ts';
import type { Repeats } from './repeats.ts';
import type { Now } from './steady-clock.ts';
import {
  bodyBytesIn,
  entryName,
  RECORD_OVERHEAD_BYTES,
  type StoredRecord,
  type Target,
  targetOf,
  writeEntry,
} from './stored-records.ts';
import { weightOf } from './totals.ts';

/** A topic to which records are scheduled. */
export interface TargetTopic {
  readonly name: string;
  readonly topicId: TopicId;
  /** See `prefixOf`. */
  readonly prefix: string;
  readonly partitionCount: number;
  /** Whether new entries follow their keys to other partitions, which takes metadata.version 9. */
  readonly followsKeys: boolean;
  readonly config: TopicLogConfig;
}

/** What a shard knows when a request arrives. */
export interface Circumstances {
  readonly topic: TargetTopic | undefined;
  readonly now: Now;
  /** The weight that the topic may add to the shard. One record may exceed it. */
  readonly freeCapacity: number;
  /** The response beyond that. */
  readonly full: Refusal;
  /** A random number, which chooses the partition of records without a key. */
  readonly spread: number;
  /** Given if, and only if, an entry of the request repeats. */
  readonly repeats?: Repeats | undefined;
}

/** The most bytes of records that one batch for the topic may have. */
export const batchCapacityOf = ({ config }: TargetTopic): number =>
  Math.min(config.maxMessageBytes, config.segmentBytes) - BATCH_HEADER_BYTES;

/** Why a topic does not take a record; null if it does. */
export function refusalOf(topic: TargetTopic, bodyBytes: number, hasKey: boolean): Refusal | null {
  const { name, config } = topic;
  if (hasVersions(config)) {
    const detail = `${name} has key.index=${config.keyIndex}, and an event store or a table takes no scheduled records; schedule to an ordinary topic`;
    return refuse('INVALID_TOPIC_EXCEPTION', detail);
  }
  if (!hasKey && isCompacted(config)) {
    const detail = `the record has no key; ${name} is compacted (cleanup.policy), so each record needs one`;
    return refuse('INVALID_RECORD', detail);
  }
  const most = Math.min(batchCapacityOf(topic) - RECORD_OVERHEAD_BYTES, MAX_SCHEDULED_BYTES);
  if (bodyBytes <= most) return null;
  const limit =
    most === MAX_SCHEDULED_BYTES ? 'can be scheduled' : `fit max.message.bytes of ${name}`;
  return refuse('MESSAGE_TOO_LARGE', `the record has ${bodyBytes} bytes; at most ${most} ${limit}`);
}

/** @throws ApiError if a request is wrong as a whole */
export function checkRequest({ topic, producerId = 0, serial, entries }: ScheduleRequest): void {
  const kept = COORDINATOR_TOPICS.get(topic);
  if (kept !== undefined) {
    const detail = `${topic} keeps ${kept}; only their coordinators write to it`;
    throw new ApiError(Errors.INVALID_TOPIC_EXCEPTION, detail);
  }
  if (producerId < 0 || serial < 0 || serial > MAX_SERIAL) {
    const detail = `producer id ${producerId} and serial ${serial} were given; an id is not negative, and a serial is from 0 to ${MAX_SERIAL}`;
    throw new ApiError(Errors.INVALID_REQUEST, detail);
  }
  const repeating = entries.filter(repeats).length;
  if (repeating > MAX_REPEATING_ENTRIES) {
    const detail = `${repeating} entries repeat; send at most ${MAX_REPEATING_ENTRIES} such entries at a time`;
    throw new ApiError(Errors.INVALID_REQUEST, detail);
  }
}

/**
 * All topics share the producers of `__scheduled`. With this id a writer of one topic cannot pass
 * for one of another.
 */
export function storedProducerId(topic: string, producerId: number): number {
  const hash = new Uint32Array(4);
  keyHash(Buffer.from(`${topic}/${producerId}`), [0, 0], hash);
  return (hash[0]! >>> 12) * 2 ** 32 + hash[1]!;
}

/**
 * The records that store a request, or the response that refuses it. A shard stores all entries or
 * none. So a repeat, which has the same entries or fewer, never has one that a stored attempt
 * lacks.
 */
export function admit(
  request: ScheduleRequest,
  known: Circumstances,
): StoredRecord[] | ScheduleResponse {
  const { topic, now, full, spread } = known;
  const stale = checkTopic(request, topic) ?? checkPartitions(request, topic!);
  if (stale !== null) return { error: toErrorMessage(stale.error, stale.detail), refusals: [] };
  const { prefix, topicId, partitionCount, followsKeys } = topic!;
  let { freeCapacity } = known;
  const records: StoredRecord[] = [];
  const refusals: ScheduleRefusal[] = [];
  const targets: Record<'byKey' | 'fixed', Target[]> = { byKey: [], fixed: [] };
  const repeating = known.repeats && new RepeatAdmission(known.repeats, topic!, now);
  const writer = new ByteWriter(
    request.entries.reduce((sum, entry) => sum + scheduleEntryBytes(entry) + 32, 0),
  );
  for (const [index, entry] of request.entries.entries()) {
    // A rule that is refused may have taken long. The caller repeats the others anyway.
    if (refusals.length > 0 && repeats(entry)) continue;
    let refusal = checkEntry(entry, now.latestMs);
    const name = Buffer.from(entryName(prefix, entry.id));
    let value: Uint8Array | null = null;
    if (refusal === null && !entry.cancel) {
      const { key, atMs, delayMs } = entry;
      // A queue compares the ticks of one partition, so a new declaration must not move them.
      const placed = key ?? (entry.repeat?.latestOnly ? Buffer.from(entry.id) : undefined);
      const partition =
        entry.partition ??
        (placed ? partitionForKey(placed, partitionCount) : spread % partitionCount);
      const isByKey = followsKeys && key !== undefined && entry.partition === undefined;
      const ofKind = isByKey ? targets.byKey : targets.fixed;
      ofKind[partition] ??= targetOf(topicId, partition, isByKey);
      // The clock is rounded down, so up to a millisecond of it has passed already.
      const dueMs = Math.max(atMs, delayMs === 0 ? now.earliestMs : now.latestMs + delayMs + 1);
      const written = repeats(entry)
        ? repeating!.write(writer, name, ofKind[partition], entry)
        : writeEntry(writer, dueMs, ofKind[partition], entry);
      if (written instanceof Uint8Array) {
        value = written;
        const grows = repeating?.grows(name, value) ?? true;
        refusal =
          refusalOf(topic!, bodyBytesIn(value), key !== undefined) ??
          (freeCapacity > 0 || !grows ? null : full);
        if (refusal === null && grows) freeCapacity -= weightOf(name.length, bodyBytesIn(value));
      } else {
        refusal = written;
      }
    }
    if (refusal === null) {
      records.push({ key: name, value });
      repeating?.note(name, value);
    } else {
      refusals.push({ index, error: toErrorMessage(refusal.error, refusal.detail) });
    }
  }
  return refusals.length === 0 ? records : { error: undefined, refusals };
}

/** The client or this broker may not have heard of a change of the topic yet. */
export function checkTopic(
  request: Pick<ScheduleRequest, 'topic' | 'topicId'>,
  topic: Pick<TargetTopic, 'topicId'> | undefined,
): Refusal | null {
  if (topic === undefined) {
    const detail = `there is no topic ${JSON.stringify(request.topic.slice(0, 300))}`;
    return refuse('UNKNOWN_TOPIC_OR_PARTITION', detail);
  }
  const wantedId = Buffer.from(request.topicId).toString('base64url');
  if (wantedId === '' || wantedId === topic.topicId) return null;
  const detail = `topic ${request.topic} was deleted and made anew; ask for its id again`;
  return refuse('INCONSISTENT_TOPIC_ID', detail);
}

function checkPartitions(
  request: ScheduleRequest,
  { name, partitionCount }: TargetTopic,
): Refusal | null {
  const astray = request.entries.find(
    ({ cancel, partition = 0 }) => !cancel && (partition < 0 || partition >= partitionCount),
  );
  if (astray === undefined) return null;
  const detail = `topic ${name} has partitions 0 to ${partitionCount - 1}, not ${astray.partition}`;
  return refuse('UNKNOWN_TOPIC_OR_PARTITION', detail);
}

function checkEntry(entry: ScheduleEntry, nowMs: number): Refusal | null {
  const { id, cancel, atMs, delayMs } = entry;
  const idBytes = Buffer.byteLength(id);
  if (idBytes === 0 || idBytes > MAX_ID_BYTES)
    return refuse('INVALID_REQUEST', `an id has 1 to ${MAX_ID_BYTES} bytes, not ${idBytes}`);
  const mistake = cancel ? undefined : secondsMistake('at_ms', atMs, nowMs);
  if (mistake !== undefined) return refuse('INVALID_TIMESTAMP', mistake);
  const waitMs = delayMs < 0 ? delayMs : Math.max(delayMs, atMs - nowMs);
  if (cancel || repeats(entry) || (waitMs >= 0 && waitMs <= MAX_SCHEDULE_MS)) return null;
  const detail = `the record would wait ${waitMs} ms; it may wait from 0 to ${MAX_SCHEDULE_MS} ms, which is 366 days`;
  return refuse('INVALID_TIMESTAMP', detail);
}
