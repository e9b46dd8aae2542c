import { hash } from 'node:crypto';
import { ByteReader } from '../../codec/reader.ts';
import { repeatDelayMs } from '../../rpc/api/schedule-service.ts';
import type { ScheduleEntry } from '../../rpc/generated/varve/v1/schedule.ts';
import {
  bodyReaderOf,
  dueOf,
  idIn,
  idPrefix,
  isRepeating,
  type Outbox,
  placeOf,
  prefixIn,
  readBody,
  repeatIn,
  targetIn,
  tickIn,
} from '../../schedule/stored-records.ts';
import type { TopicBackup } from '../manifest.ts';

/** Whether a key of `__scheduled` has an id that applications can use with this topic. */
export const isKeyOf = (
  { name, nameAtUpgrade = name, topicId }: TopicBackup,
  key: Uint8Array,
): boolean => [nameAtUpgrade, idPrefix(topicId)].includes(prefixIn(key));

/** @param nextTickMs of a repeating entry whose stored tick is among the restored records */
export function waitingEntry(
  topic: TopicBackup,
  key: Uint8Array,
  value: Uint8Array,
  nextTickMs?: number,
): ScheduleEntry {
  const body = { cancel: false, delayMs: 0, ...readBody(bodyReaderOf(value)) };
  // An entry from before its topic was undeleted under another name may share its id with a later
  // one.
  const id = isKeyOf(topic, key) ? idIn(key) : `varve-restored-${hash('sha256', key)}`;
  const entry = { id, atMs: dueOf(value), partition: placeOf(targetIn(value)).partition, ...body };
  if (!isRepeating(value)) return entry;
  const atMs = Math.max(tickIn(value), nextTickMs ?? 0);
  const repeat = repeatIn(value);
  return { ...entry, atMs, delayMs: repeatDelayMs(repeat), repeat };
}

/**
 * Turns the records of an outbox into entries with new ids. The original ids are free again, and
 * may name other records by now.
 */
export function outboxEntries(outbox: Outbox, partition: number): ScheduleEntry[] {
  const { dueMs, producerId, serial, count, records } = outbox;
  const reader = new ByteReader(records);
  return Array.from({ length: count }, (_, at) => {
    const record = new ByteReader(reader.view(reader.varint()));
    // The attributes, the time and the offset.
    record.skip(2);
    record.varint();
    const id = `varve-restored-${partition}-${producerId}-${serial}-${at}`;
    return { id, atMs: dueMs, partition, cancel: false, delayMs: 0, ...readBody(record) };
  });
}
