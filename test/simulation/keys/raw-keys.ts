import { keyMethods } from '../../../src/base/rpc/api/key-service.ts';
import type {
  KeyAppended,
  KeyRead,
  KeyRecords,
  KeyVersion,
} from '../../../src/base/rpc/generated/varve/v1/key.ts';
import type { Append, SeenRecord, Versions } from './key-history.ts';
import { type KeyTopic, partitionOfKey } from './key-topics.ts';
import type { RawCaller } from './raw-caller.ts';

export async function appendAt(
  caller: RawCaller,
  address: string,
  { id, topic, records, conditions }: Append,
  maxWaitMs: number,
): Promise<KeyAppended | undefined> {
  const append = {
    ...placeOf(topic, records[0]!.key),
    id,
    timeoutMs: 0,
    records: records.map(({ key, value }) => ({
      key: Buffer.from(key),
      value: value === null ? undefined : Buffer.from(value),
      headers: [],
      offset: 0,
      timestampMs: 0,
    })),
    conditions: [...conditions].map(([key, version]) => ({
      key: Buffer.from(key),
      version: version === 'none' ? undefined : version,
    })),
  };
  const request = { appends: [append] };
  return (await caller.ask(address, keyMethods.append, request, maxWaitMs))?.appends[0];
}

export const keyRead = (topic: KeyTopic, key: string, more: Partial<KeyRead> = {}): KeyRead => ({
  ...placeOf(topic, key),
  key: Buffer.from(key),
  backwards: false,
  limit: 0,
  stale: false,
  maxWaitMs: 0,
  appendId: '',
  ...more,
});

export async function readAt(
  caller: RawCaller,
  address: string,
  read: KeyRead,
  maxWaitMs: number,
): Promise<KeyRecords | undefined> {
  return (await caller.ask(address, keyMethods.readKey, { reads: [read] }, maxWaitMs))?.reads[0];
}

const placeOf = (topic: KeyTopic, key: string) => ({
  correlationId: 1,
  topic: topic.name,
  topicId: '',
  partition: partitionOfKey(topic, key),
});

export const versionsIn = (versions: readonly KeyVersion[]): Versions =>
  new Map(versions.map(({ key, version }) => [`${Buffer.from(key)}`, version ?? 'none']));

export const recordsIn = ({ records }: KeyRecords): SeenRecord[] =>
  records.map(({ offset, value }) => ({
    offset,
    value: value === undefined ? null : `${Buffer.from(value)}`,
  }));
