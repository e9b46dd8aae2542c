import { ByteReader, CorruptError, corruptIfBroken } from '../../base/codec/reader.ts';
import { ByteWriter } from '../../base/codec/writer.ts';
import { type TopicId, topicId } from '../../base/model/ids.ts';
import { type KeyedBytes, markerEntry } from '../coordinator/partition-log.ts';
import {
  numberTag,
  readCompactString,
  readNullableCompactString,
  readNullableString,
  readString,
  type Tag,
  writeCompactString,
  writeString,
  writeTags,
} from '../coordinator/record-strings.ts';
import type { CommittedOffset, GroupRecord, StoredGroup, StoredMember } from './group-records.ts';
import { decodeModernRecord, encodeModernRecord } from './modern-record-codec.ts';

/** A key begins with its type. 0 is an old form of 1. */
const OFFSET_KEY = 1;
const GROUP_KEY = 2;

/** The versions of values that are written. All from 0 to 4 are read. */
const OFFSET_VERSION = 4;
const GROUP_VERSION = 3;
const LAST_VERSION = 4;

const TOPIC_ID_TAG = 0;
const TOPIC_ID_BYTES = 16;
/** Varve's own tag. Kafka stores this time in version 1, which has no field for the topic id. */
const EXPIRES_TAG = 10_000;
/** Varve's own tags, without bytes. */
const OF_KAFKA_TAG = 10_001;
const OWN_EPOCH_TAG = 10_002;
const NO_BYTES = new Uint8Array(0);

/**
 * Writes records in the formats of Kafka's `__consumer_offsets`, so that its tools can read them.
 */
export function encodeGroupRecord(record: GroupRecord): KeyedBytes {
  if (record.type === 'marker') return markerEntry(record.marker);
  if (record.type !== 'offset' && record.type !== 'classic-group')
    return encodeModernRecord(record);
  const key = new ByteWriter(64);
  key.int16(record.type === 'offset' ? OFFSET_KEY : GROUP_KEY);
  writeString(key, record.groupId);
  if (record.type === 'classic-group') {
    return { key: key.toBytes(), value: record.group && encodeGroup(record.group) };
  }
  writeString(key, record.partition.topic);
  key.int32(record.partition.partition);
  const { committed, producer } = record;
  return { key: key.toBytes(), value: committed && encodeOffset(committed), producer };
}

/**
 * Reads a record. Undefined for a kind that this version does not know.
 *
 * @throws CorruptError if it is malformed
 */
export function decodeGroupRecord(bytes: KeyedBytes): GroupRecord | undefined {
  const { key, value, producer, marker } = bytes;
  if (marker !== undefined) return { type: 'marker', marker };
  return corruptIfBroken(() => {
    const reader = new ByteReader(key);
    const kind = reader.int16();
    if (kind < 0 || kind > GROUP_KEY) return decodeModernRecord(bytes);
    const groupId = readString(reader);
    if (kind === GROUP_KEY) {
      return { type: 'classic-group', groupId, group: value && decodeGroup(value) };
    }
    const partition = { topic: readString(reader), partition: reader.int32() };
    return {
      type: 'offset',
      groupId,
      partition,
      committed: value && decodeOffset(value),
      producer,
    };
  });
}

function encodeOffset({
  topicId: id,
  expiresMs,
  isOfKafka,
  hasOwnEpoch,
  ...committed
}: CommittedOffset): Uint8Array {
  const out = new ByteWriter(64);
  out.int16(OFFSET_VERSION);
  out.int64(committed.offset);
  out.int32(committed.leaderEpoch);
  writeCompactString(out, committed.metadata);
  out.int64(committed.committedMs);
  const tags: Tag[] = [];
  if (id !== null) tags.push([TOPIC_ID_TAG, Buffer.from(id, 'base64url')]);
  if (expiresMs !== undefined) tags.push(numberTag(EXPIRES_TAG, expiresMs));
  if (isOfKafka) tags.push([OF_KAFKA_TAG, NO_BYTES]);
  else if (hasOwnEpoch) tags.push([OWN_EPOCH_TAG, NO_BYTES]);
  writeTags(out, tags);
  return out.toBytes();
}

function decodeOffset(value: Uint8Array): CommittedOffset {
  const reader = new ByteReader(value);
  const version = readVersion(reader);
  const isFlexible = version >= 4;
  const offset = reader.int64();
  const leaderEpoch = version >= 3 ? reader.int32() : -1;
  const metadata = isFlexible ? readCompactString(reader) : readString(reader);
  const committedMs = reader.int64();
  let id: TopicId | null = null;
  let isOfKafka: true | undefined;
  let hasOwnEpoch: true | undefined;
  let expiresMs = version === 1 ? reader.int64() : -1;
  for (let left = isFlexible ? reader.uvarint() : 0; left > 0; left--) {
    const tag = reader.uvarint();
    const bytes = reader.view(reader.uvarint());
    if (tag === TOPIC_ID_TAG && bytes.length === TOPIC_ID_BYTES) id = topicIdOf(bytes);
    else if (tag === EXPIRES_TAG) expiresMs = new ByteReader(bytes).int64();
    else if (tag === OF_KAFKA_TAG) isOfKafka = true;
    else if (tag === OWN_EPOCH_TAG) hasOwnEpoch = true;
  }
  return {
    offset,
    leaderEpoch,
    metadata,
    committedMs,
    expiresMs: expiresMs < 0 ? undefined : expiresMs,
    isOfKafka,
    hasOwnEpoch,
    topicId: id,
  };
}

/** Most offsets are of the same topic as the one before: a log of a million has few ids. */
let lastId: { readonly bytes: Uint8Array; readonly id: TopicId } | undefined;

function topicIdOf(bytes: Uint8Array): TopicId {
  if (lastId === undefined || Buffer.compare(lastId.bytes, bytes) !== 0) {
    lastId = { bytes: bytes.slice(), id: topicId(Buffer.from(bytes).toString('base64url')) };
  }
  return lastId.id;
}

function encodeGroup(group: StoredGroup): Uint8Array {
  const out = new ByteWriter(256);
  out.int16(GROUP_VERSION);
  writeString(out, group.protocolType);
  out.int32(group.generation);
  writeString(out, group.protocol);
  writeString(out, group.leaderId);
  out.int64(group.changedMs);
  out.int32(group.members.length);
  for (const member of group.members) {
    writeString(out, member.memberId);
    writeString(out, member.instanceId);
    writeString(out, member.clientId);
    writeString(out, member.clientHost);
    out.int32(member.rebalanceTimeoutMs);
    out.int32(member.sessionTimeoutMs);
    for (const bytes of [member.subscription, member.assignment]) {
      out.int32(bytes.length);
      out.bytes(bytes);
    }
  }
  return out.toBytes();
}

function decodeGroup(value: Uint8Array): StoredGroup {
  const reader = new ByteReader(value);
  const version = readVersion(reader);
  const isFlexible = version >= 4;
  const text = (): string | null =>
    isFlexible ? readNullableCompactString(reader) : readNullableString(reader);
  const count = (): number => (isFlexible ? reader.uvarint() - 1 : reader.int32());
  const skipTags = (): void => {
    for (let left = isFlexible ? reader.uvarint() : 0; left > 0; left--) {
      reader.uvarint();
      reader.skip(reader.uvarint());
    }
  };
  const group = {
    protocolType: text() ?? '',
    generation: reader.int32(),
    protocol: text(),
    leaderId: text(),
    changedMs: version >= 2 ? reader.int64() : -1,
  };
  const members: StoredMember[] = [];
  for (let left = reader.count(count(), 10); left > 0; left--) {
    const member = {
      memberId: text() ?? '',
      instanceId: version >= 3 ? text() : null,
      clientId: text() ?? '',
      clientHost: text() ?? '',
    };
    const first = reader.int32();
    // The oldest version has one timeout for both.
    const sessionTimeoutMs = version >= 1 ? reader.int32() : first;
    const subscription = reader.view(count()).slice();
    const assignment = reader.view(count()).slice();
    skipTags();
    const timeouts = { rebalanceTimeoutMs: first, sessionTimeoutMs };
    members.push({ ...member, ...timeouts, subscription, assignment });
  }
  return { ...group, members };
}

function readVersion(reader: ByteReader): number {
  const version = reader.int16();
  if (version < 0 || version > LAST_VERSION) {
    throw new CorruptError(
      `a record of a group has version ${version}, known are 0 to ${LAST_VERSION}`,
    );
  }
  return version;
}
