import { hash } from 'node:crypto';
import { repeatDelayMs } from '../../../base/rpc/api/schedule-service.ts';
import type { ScheduleEntry } from '../../../base/rpc/generated/varve/v1/schedule.ts';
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
  type Target,
  targetIn,
  tickIn,
  unpackOutbox,
} from '../../schedules/rules/stored-records.ts';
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
  const entry = { id, atMs: dueOf(value), partition: fixedPartitionOf(targetIn(value)), ...body };
  if (!isRepeating(value)) return entry;
  const atMs = Math.max(tickIn(value), nextTickMs ?? 0);
  const repeat = repeatIn(value);
  return { ...entry, atMs, delayMs: repeatDelayMs(repeat), repeat };
}

/** Turns the records of an outbox into entries again. */
export const outboxEntries = (outbox: Outbox, target: Target): ScheduleEntry[] =>
  unpackOutbox(outbox, placeOf(target).partition).map((record) => ({
    ...record,
    atMs: outbox.dueMs,
    partition: fixedPartitionOf(target),
    cancel: false,
    delayMs: 0,
  }));

function fixedPartitionOf(target: Target): number | undefined {
  const { partition, isByKey } = placeOf(target);
  return isByKey ? undefined : partition;
}
