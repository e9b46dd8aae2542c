import { hash } from 'node:crypto';
import { errorOfMessage } from '../client/errors.ts';
import { ByteReader } from '../codec/reader.ts';
import { SCHEDULED_TOPIC } from '../metadata/image.ts';
import type { TopicPartition } from '../model/ids.ts';
import { splitBatches } from '../records/validate-batch.ts';
import { scheduleEntryBytes, scheduleMethod } from '../rpc/api/schedule-service.ts';
import type { ScheduleEntry } from '../rpc/generated/varve/v1/schedule.ts';
import { LiveRecords } from '../schedule/live-records.ts';
import {
  bodyBytesIn,
  decodeOutbox,
  dueOf,
  idPrefix,
  isOutboxKey,
  type Outbox,
  placeOf,
  targetIn,
  textOf,
} from '../schedule/stored-records.ts';
import type { BackupParts } from './create.ts';
import { chunksOf, folderOf, type Manifest } from './manifest.ts';
import type { Target } from './restore-partition.ts';
import { shardsOf, visitShard } from './restore-state.ts';
import { BackupError } from './store.ts';

/** With one more entry of the largest size, a request stays within the limits of `schedule.proto`. */
const REQUEST_BYTES = 512 * 1024;
const REQUEST_ITEMS = 2_000;
/** A record gets the time of its delivery from another broker than the one that found it due. */
const CLOCK_SLACK_MS = 3_600_000;
/** The original would have kept postponing such a record. */
const NOT_TAKEN = ['MESSAGE_TOO_LARGE', 'INVALID_RECORD'];

/** Schedules again what waited for these topics. Nothing is delivered to them yet, so a second run replaces the same ids. */
export async function restoreSchedules(
  parts: BackupParts,
  manifest: Manifest,
  targets: readonly Target[],
): Promise<void> {
  const { archive, cluster } = parts;
  const byId = new Map(targets.map((target) => [target.backup.topicId, target]));
  for (const shard of shardsOf(manifest, SCHEDULED_TOPIC)) {
    const live = new LiveRecords([cluster.env.random.uint32(), cluster.env.random.uint32()]);
    await visitShard(archive, shard, ({ key, value }, offset) => live.apply(key, value, offset));
    if (live.unreadable > 0)
      throw new BackupError('the backup has scheduled records that take a newer version of varve');
    const found: { readonly key: Uint8Array; readonly value: Uint8Array }[] = [];
    const schedule = async (): Promise<void> => {
      const entries = new Map<Target, ScheduleEntry[]>();
      for (const { key, value } of found.splice(0)) {
        const isOutbox = isOutboxKey(key);
        const { topicId, partition } = placeOf(isOutbox ? textOf(key, 1) : targetIn(value));
        const target = byId.get(topicId);
        if (target === undefined) continue;
        if (!entries.has(target)) entries.set(target, []);
        const own = entries.get(target)!;
        if (!isOutbox) own.push(waitingEntry(key, value, { topic: target.name, partition }));
        else if (!(await hasArrived(parts, target, partition, decodeOutbox(value))))
          for (const entry of outboxEntries(decodeOutbox(value), partition)) own.push(entry);
      }
      for (const [target, own] of entries)
        for (const some of inRequests(own)) await send(parts, target, some);
    };
    await visitShard(
      archive,
      shard,
      ({ key, value }, offset) => {
        if (value !== null && live.has(key, offset)) found.push({ key, value });
      },
      schedule,
    );
  }
}

/** An outbox stays in its shard for a moment after its batch has arrived. That batch names its producer and serial. */
async function hasArrived(
  { archive }: BackupParts,
  { backup }: Target,
  partition: number,
  { dueMs, producerId, serial }: Outbox,
): Promise<boolean> {
  const chunks = chunksOf(backup.partitions[partition]!)
    .filter(({ latestMs }) => latestMs >= dueMs - CLOCK_SLACK_MS)
    .reverse();
  for await (const bytes of archive.readChunks(folderOf(backup.topicId, partition), chunks)) {
    const batches = splitBatches(bytes);
    if (batches.some((each) => each.producerId === producerId && each.producerEpoch === serial))
      return true;
  }
  return false;
}

function waitingEntry(
  key: Uint8Array,
  value: Uint8Array,
  { topic, partition }: TopicPartition,
): ScheduleEntry {
  const name = Buffer.from(key).toString();
  const body = readBody(new ByteReader(value.subarray(value.length - bodyBytesIn(value))));
  // An entry from before its topic was undeleted under another name may share its id with a later one.
  const prefix = name.slice(0, name.indexOf('/'));
  const id = [topic, idPrefix(placeOf(targetIn(value)).topicId)].includes(prefix)
    ? name.slice(prefix.length + 1)
    : `varve-restored-${hash('sha256', key)}`;
  return { id, atMs: dueOf(value), partition, ...body };
}

/** Their own ids are free again, and may name other records by now. */
function outboxEntries(outbox: Outbox, partition: number): ScheduleEntry[] {
  const { dueMs, producerId, serial, count, records } = outbox;
  const reader = new ByteReader(records);
  return Array.from({ length: count }, (_, at) => {
    const record = new ByteReader(reader.view(reader.varint()));
    // The attributes, the time and the offset.
    record.skip(2);
    record.varint();
    const id = `varve-restored-${partition}-${producerId}-${serial}-${at}`;
    return { id, atMs: dueMs, partition, ...readBody(record) };
  });
}

function readBody(reader: ByteReader): Omit<ScheduleEntry, 'id' | 'atMs' | 'partition'> {
  const bytes = (): Uint8Array | undefined => {
    const length = reader.varint();
    return length < 0 ? undefined : reader.view(length);
  };
  const [key, value] = [bytes(), bytes()];
  const headers = Array.from({ length: reader.varint() }, () => ({
    key: reader.utf8(reader.varint()),
    value: bytes(),
  }));
  return { cancel: false, delayMs: 0, key, value, headers };
}

function* inRequests(entries: readonly ScheduleEntry[]): Iterable<ScheduleEntry[]> {
  let [some, bytes, items] = [[] as ScheduleEntry[], 0, 0];
  for (const entry of entries) {
    some.push(entry);
    bytes += scheduleEntryBytes(entry);
    items += 1 + entry.headers.length;
    if (bytes < REQUEST_BYTES && items < REQUEST_ITEMS) continue;
    yield some;
    [some, bytes, items] = [[], 0, 0];
  }
  if (some.length > 0) yield some;
}

async function send(
  { cluster, warn }: BackupParts,
  { name: topic, topicId }: Target,
  all: readonly ScheduleEntry[],
): Promise<void> {
  const request = { topic, topicId: Buffer.from(topicId, 'base64url'), serial: 0 };
  for (let entries = all; entries.length > 0; ) {
    const sent = entries;
    const refusals = await cluster.persist(async () => {
      const answer = await cluster.callAny(scheduleMethod, { ...request, entries: sent });
      const { error } =
        answer.refusals.find((each) => !NOT_TAKEN.includes(each.error!.name)) ?? answer;
      if (error !== undefined) throw errorOfMessage(error, `a scheduled record of ${topic}`);
      return answer.refusals;
    });
    for (const { index, error } of refusals)
      warn(`scheduled record ${sent[index]!.id} of ${topic} is left out: ${error!.message}`);
    const refused = new Set(refusals.map(({ index }) => index));
    // A shard stores all entries of a request or none.
    entries = refused.size === 0 ? [] : sent.filter((_, at) => !refused.has(at));
  }
}
