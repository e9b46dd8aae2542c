import { ByteReader, CorruptError, corruptIfBroken } from '../../base/codec/reader.ts';
import { ByteWriter } from '../../base/codec/writer.ts';
import { unreachable } from '../../base/model/assert.ts';
import { type TopicId, topicId } from '../../base/model/ids.ts';
import type { KeyedBytes } from '../coordinator/partition-log.ts';
import {
  numberTag,
  readCompactString,
  readNullableCompactString,
  readString,
  readTags,
  type Tag,
  writeCompactString,
  writeString,
  writeTags,
} from '../coordinator/record-strings.ts';
import {
  type Assignment,
  type AssignmentEpochs,
  assignmentOf,
  type TopicPartitions,
} from './modern-assignment.ts';
import type {
  ClassicMetadata,
  MemberAssignment,
  MemberMetadata,
  MemberState,
  ModernRecord,
  ResolvedExpression,
} from './modern-records.ts';

/** A key begins with one of these types (`ConsumerGroup*Key.json` in Kafka). */
const keyKinds = {
  'modern-group': 3,
  'modern-member': 5,
  'target-epoch': 6,
  'member-target': 7,
  'member-assignment': 8,
  'subscription-expression': 16,
} as const satisfies Record<ModernRecord['type'], number>;

const typeByKind: ReadonlyMap<number, ModernRecord['type']> = new Map(
  Object.entries(keyKinds).map(([type, kind]) => [kind, type as ModernRecord['type']]),
);

/** The only version there is of all these values. */
const VERSION = 0;
const METADATA_HASH_TAG = 0;
const CLASSIC_MEMBER_TAG = 0;
const ASSIGNMENT_EPOCHS_TAG = 0;
/** Stands before a tagged structure that may be null. */
const NOT_NULL = 1;
const INT64_BYTES = 8;
/** Varve's own tag. Kafka skips unknown tags, and its own will not reach this number. */
const CHANGED_MS_TAG = 10_000;
const SESSION_TIMEOUT_TAG = 10_000;
const UUID_BYTES = 16;

const stateCodes: readonly MemberState[] = ['stable', 'unrevoked', 'unreleased'];

/** Writes a record in the format of Kafka's `__consumer_offsets`. */
export function encodeModernRecord(record: ModernRecord): KeyedBytes {
  const key = new ByteWriter(64);
  key.int16(keyKinds[record.type]);
  writeString(key, record.groupId);
  if ('memberId' in record) writeString(key, record.memberId);
  if ('expression' in record) writeString(key, record.expression);
  if (record.value === null) return { key: key.toBytes(), value: null };
  const value = new ByteWriter(128);
  value.int16(VERSION);
  writeValue(value, record);
  return { key: key.toBytes(), value: value.toBytes() };
}

function writeValue(out: ByteWriter, record: ModernRecord): void {
  if (record.value === null) return;
  switch (record.type) {
    case 'modern-group':
      writeGroup(out, record.value);
      return;
    case 'modern-member':
      writeMember(out, record.value);
      return;
    case 'target-epoch':
      out.int32(record.value);
      break;
    case 'member-target':
      writeAssignment(out, record.value);
      break;
    case 'member-assignment':
      out.int32(record.value.memberEpoch);
      out.int32(record.value.previousMemberEpoch);
      out.int8(stateCodes.indexOf(record.value.state));
      writeAssignment(out, record.value.assigned, record.value.assignmentEpochs);
      writeAssignment(out, record.value.pendingRevocation, record.value.assignmentEpochs);
      break;
    case 'subscription-expression':
      writeStrings(out, record.value.topics);
      out.int64(record.value.version);
      out.int64(record.value.timestamp);
      break;
    default:
      unreachable(record);
  }
  writeNoTags(out);
}

/**
 * Reads a record. Undefined for one of another kind, and for the obsolete topic metadata of a group
 * that Kafka wrote before 4.1.
 *
 * @throws CorruptError if it is malformed, or in a version that this program does not know
 */
export function decodeModernRecord({ key, value }: KeyedBytes): ModernRecord | undefined {
  return corruptIfBroken(() => {
    const reader = new ByteReader(key);
    const type = typeByKind.get(reader.int16());
    if (type === undefined) return undefined;
    const groupId = readString(reader);
    const read = <T>(decode: (values: ByteReader) => T): T | null =>
      value === null ? null : decode(versionedReader(value, type));
    switch (type) {
      case 'modern-group':
        return { type, groupId, value: read(readGroup) };
      case 'target-epoch':
        return { type, groupId, value: read((values) => values.int32()) };
      case 'modern-member':
        return { type, groupId, memberId: readString(reader), value: read(readMember) };
      case 'member-target':
        return { type, groupId, memberId: readString(reader), value: read(readAssignment) };
      case 'member-assignment':
        return { type, groupId, memberId: readString(reader), value: read(readMemberAssignment) };
      case 'subscription-expression':
        return { type, groupId, expression: readString(reader), value: read(readExpression) };
      default:
        return unreachable(type);
    }
  });
}

function versionedReader(value: Uint8Array, type: string): ByteReader {
  const reader = new ByteReader(value);
  const version = reader.int16();
  if (version !== VERSION) {
    throw new CorruptError(
      `a record "${type}" has version ${version}, and this program only knows ${VERSION}`,
    );
  }
  return reader;
}

const writeNoTags = (out: ByteWriter): void => out.uvarint(0);

type Group = NonNullable<(ModernRecord & { readonly type: 'modern-group' })['value']>;

function writeGroup(out: ByteWriter, { epoch, metadataHash: hash, changedMs }: Group): void {
  out.int32(epoch);
  const tags: Tag[] = [];
  if (hash !== 0n) tags.push([METADATA_HASH_TAG, encodeHash(hash)]);
  if (changedMs !== 0) tags.push(numberTag(CHANGED_MS_TAG, changedMs));
  writeTags(out, tags);
}

/** A hash uses all 64 bits, so that no number can hold it. */
function encodeHash(hash: bigint): Uint8Array {
  const bytes = Buffer.alloc(INT64_BYTES);
  bytes.writeBigInt64BE(BigInt.asIntN(64, hash));
  return bytes;
}

function readGroup(reader: ByteReader): Group {
  const epoch = reader.int32();
  let metadataHash = 0n;
  let changedMs = 0;
  for (const [tag, field] of readTags(reader)) {
    if (tag === METADATA_HASH_TAG) {
      metadataHash = (BigInt(field.int32()) << 32n) | BigInt(field.uint32());
    } else if (tag === CHANGED_MS_TAG) changedMs = field.int64();
  }
  return { epoch, metadataHash, changedMs };
}

function writeMember(out: ByteWriter, member: MemberMetadata): void {
  writeNullable(out, member.instanceId);
  writeNullable(out, member.rackId);
  writeCompactString(out, member.clientId);
  writeCompactString(out, member.clientHost);
  writeStrings(out, member.subscribedTopicNames);
  writeNullable(out, member.subscribedTopicRegex);
  out.int32(member.rebalanceTimeoutMs);
  writeNullable(out, member.serverAssignor);
  const { classic, sessionTimeoutMs } = member;
  const tags: Tag[] = [];
  if (classic !== undefined) tags.push([CLASSIC_MEMBER_TAG, encodeClassic(classic)]);
  if (sessionTimeoutMs !== undefined) tags.push(numberTag(SESSION_TIMEOUT_TAG, sessionTimeoutMs));
  writeTags(out, tags);
}

function readMember(reader: ByteReader): MemberMetadata {
  const member = readKafkaMember(reader);
  let sessionTimeoutMs: number | undefined;
  let classic: ClassicMetadata | undefined;
  for (const [tag, field] of readTags(reader)) {
    if (tag === SESSION_TIMEOUT_TAG) sessionTimeoutMs = field.int64();
    else if (tag === CLASSIC_MEMBER_TAG) classic = readClassic(field);
  }
  return { ...member, sessionTimeoutMs, classic };
}

function encodeClassic({ sessionTimeoutMs, protocols }: ClassicMetadata): Uint8Array {
  const out = new ByteWriter(128);
  out.uvarint(NOT_NULL);
  out.int32(sessionTimeoutMs);
  out.uvarint(protocols.length + 1);
  for (const { name, metadata } of protocols) {
    writeCompactString(out, name);
    out.uvarint(metadata.length + 1);
    out.bytes(metadata);
    writeNoTags(out);
  }
  writeNoTags(out);
  return out.toBytes();
}

function readClassic(reader: ByteReader): ClassicMetadata | undefined {
  if (reader.uvarint() !== NOT_NULL) return undefined;
  const sessionTimeoutMs = reader.int32();
  const protocols = Array.from({ length: readCount(reader, 3) }, () => {
    const name = readCompactString(reader);
    const metadata = new Uint8Array(reader.view(readCount(reader, 1)));
    readTags(reader);
    return { name, metadata };
  });
  return { sessionTimeoutMs, protocols };
}

const readKafkaMember = (reader: ByteReader): MemberMetadata => ({
  instanceId: readNullableCompactString(reader),
  rackId: readNullableCompactString(reader),
  clientId: readCompactString(reader),
  clientHost: readCompactString(reader),
  subscribedTopicNames: readStrings(reader),
  subscribedTopicRegex: readNullableCompactString(reader),
  rebalanceTimeoutMs: reader.int32(),
  serverAssignor: readNullableCompactString(reader),
});

function readMemberAssignment(reader: ByteReader): MemberAssignment {
  const memberEpoch = reader.int32();
  const previousMemberEpoch = reader.int32();
  const code = reader.int8();
  const state = stateCodes[code];
  if (state === undefined) throw new CorruptError(`a member is in state ${code}, known are 0 to 2`);
  const epochs = new Map<TopicId, Map<number, number>>();
  const assigned = readAssignment(reader, epochs);
  const pendingRevocation = readAssignment(reader, epochs);
  return {
    memberEpoch,
    previousMemberEpoch,
    state,
    assigned,
    pendingRevocation,
    assignmentEpochs: epochs.size === 0 ? undefined : epochs,
  };
}

const readExpression = (reader: ByteReader): ResolvedExpression => ({
  topics: readStrings(reader),
  version: reader.int64(),
  timestamp: reader.int64(),
});

function writeAssignment(out: ByteWriter, assignment: Assignment, epochs?: AssignmentEpochs): void {
  out.uvarint(assignment.size + 1);
  for (const [id, partitions] of assignment) {
    out.bytes(Buffer.from(id, 'base64url'));
    writeNumbers(out, partitions);
    const ofTopic = epochs?.get(id);
    if (ofTopic === undefined || !partitions.every((partition) => ofTopic.has(partition))) {
      writeNoTags(out);
      continue;
    }
    const field = new ByteWriter(8 + 4 * partitions.length);
    writeNumbers(
      field,
      partitions.map((partition) => ofTopic.get(partition)!),
    );
    writeTags(out, [[ASSIGNMENT_EPOCHS_TAG, field.toBytes()]]);
  }
}

/** @param epochs gets the assignment epochs that are stored with the partitions */
function readAssignment(
  reader: ByteReader,
  epochs?: Map<TopicId, Map<number, number>>,
): Assignment {
  const list: TopicPartitions[] = [];
  for (let left = readCount(reader, UUID_BYTES + 2); left > 0; left--) {
    const id = topicId(Buffer.from(reader.view(UUID_BYTES)).toString('base64url'));
    const partitions = readNumbers(reader);
    for (const [tag, field] of readTags(reader)) {
      if (tag !== ASSIGNMENT_EPOCHS_TAG || epochs === undefined) continue;
      const stored = readNumbers(field);
      if (stored.length !== partitions.length) continue;
      const ofTopic = epochs.get(id) ?? new Map<number, number>();
      for (const [at, partition] of partitions.entries()) ofTopic.set(partition, stored[at]!);
      epochs.set(id, ofTopic);
    }
    list.push({ topicId: id, partitions });
  }
  return assignmentOf(list);
}

function writeNumbers(out: ByteWriter, numbers: readonly number[]): void {
  out.uvarint(numbers.length + 1);
  for (const each of numbers) out.int32(each);
}

const readNumbers = (reader: ByteReader): readonly number[] =>
  Array.from({ length: readCount(reader, 4) }, () => reader.int32());

function writeStrings(out: ByteWriter, texts: readonly string[]): void {
  out.uvarint(texts.length + 1);
  for (const text of texts) writeCompactString(out, text);
}

const readStrings = (reader: ByteReader): readonly string[] =>
  Array.from({ length: readCount(reader, 1) }, () => readCompactString(reader));

/** The number of elements of an array that is not null. */
function readCount(reader: ByteReader, minBytes: number): number {
  return reader.count(reader.uvarint() - 1, minBytes);
}

function writeNullable(out: ByteWriter, text: string | null): void {
  if (text === null) out.uvarint(0);
  else writeCompactString(out, text);
}
