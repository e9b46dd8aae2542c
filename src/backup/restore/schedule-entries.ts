import { hash } from 'node:crypto';
import { ByteReader } from '../../codec/reader.ts';
import type { ScheduleEntry } from '../../rpc/generated/varve/v1/schedule.ts';
import {
  bodyBytesIn,
  dueOf,
  idPrefix,
  type Outbox,
  placeOf,
  prefixIn,
  targetIn,
} from '../../schedule/stored-records.ts';
import type { TopicBackup } from '../manifest.ts';

/** Whether a key of `__scheduled` has an id that programs can use with this topic. */
export const isKeyOf = (
  { name, nameAtUpgrade = name, topicId }: TopicBackup,
  key: Uint8Array,
): boolean => [nameAtUpgrade, idPrefix(topicId)].includes(prefixIn(key));

export function waitingEntry(
  topic: TopicBackup,
  key: Uint8Array,
  value: Uint8Array,
): ScheduleEntry {
  const body = readBody(new ByteReader(value.subarray(value.length - bodyBytesIn(value))));
  // An entry from before its topic was undeleted under another name may share its id with a later
  // one.
  const id = isKeyOf(topic, key)
    ? Buffer.from(key.subarray(prefixIn(key).length + 1)).toString()
    : `varve-restored-${hash('sha256', key)}`;
  return { id, atMs: dueOf(value), partition: placeOf(targetIn(value)).partition, ...body };
}

/** Their own ids are free again, and may name other records by now. */
export function outboxEntries(outbox: Outbox, partition: number): ScheduleEntry[] {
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
