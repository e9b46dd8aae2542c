import { partitionForKey } from '../../../base/codec/murmur2.ts';
import { ByteReader, CorruptError } from '../../../base/codec/reader.ts';
import { ByteWriter, varintBytes } from '../../../base/codec/writer.ts';
import type { TopicId } from '../../../base/model/ids.ts';
import type { Repeat, ScheduleEntry } from '../../../base/rpc/generated/varve/v1/schedule.ts';
import type { TopicImage } from '../../../core/metadata/image.ts';
import { LATEST_HEADER } from '../../../core/records/tick-headers.ts';

/**
 * The records of `__scheduled`. Numbers are big-endian.
 *
 *     entry     key `PREFIX/ID`    value: version i8 = 0, due time i64, target, body
 *     repeating entry              value: version i8 = 1, due time i64, target, length i16, rule, body
 *     outbox    key `/` target     value: version i8 = 0, earliest due time i64, producer id i64, serial i16,
 *                                         count i32, the records of a batch
 *     outbox by key                value: the same with version 2, and a partition count i32 after the count
 *
 * A target is the 16 bytes of a topic id and a partition i32. Its bits are inverted if the keys have
 * chosen it, so that they move with a growth of the topic. A body is the key, the value and the
 * headers of a record, as they stand in a batch. A rule is `EVERY-MS ZONE CRON` in ASCII. The body
 * of a repeating entry ends with the digits of its tick, which are the value of its last header.
 *
 * In memory, keys, targets and bodies are strings with one character for each byte. Such a string
 * can be the key of a map, and takes a tenth of the overhead of a typed array.
 */

/** A partition to which records are due, either by their keys or for good. */
export type Target = string;

/** A `Repeat` as it is stored. */
export type Rule = string;

/** A record of `__scheduled`. A null value deletes the key. */
export interface StoredRecord {
  readonly key: Uint8Array;
  readonly value: Uint8Array | null;
}

/** A batch that has left the waiting records, and must arrive at its target. */
export interface Outbox {
  readonly dueMs: number;
  readonly producerId: number;
  readonly serial: number;
  readonly count: number;
  /** That by which the keys have chosen the partition; 0 if they have not. */
  readonly partitionCount: number;
  readonly records: Uint8Array;
}

const VERSION = 0;
const REPEATING = 1;
const BY_KEY = 2;
const SLASH = 0x2f;
const TOPIC_ID_BYTES = 16;
export const TARGET_BYTES: number = TOPIC_ID_BYTES + 4;
const TARGET_AT = 9;
const BODY_AT = TARGET_AT + TARGET_BYTES;
const RULE_AT = BODY_AT + 2;
/** Enough until the year 2286. */
export const TICK_DIGITS = 13;
const OUTBOX_HEAD_BYTES = 23;
const MAX_VARINT_BYTES = 5;
/** The varint -1. */
const NO_KEY = 1;

export const textOf = (bytes: Uint8Array, from = 0, to: number = bytes.length): string =>
  Buffer.from(bytes.buffer, bytes.byteOffset + from, to - from).toString('latin1');

export const bytesOf = (text: string): Uint8Array => Buffer.from(text, 'latin1');

/** No name of a topic begins with a tilde. */
export const idPrefix = (topicId: string): string => `~${topicId}`;

/**
 * What stands for a topic in the keys of its entries. Entries from below metadata.version 6
 * have its name, so a topic of that time keeps the name that it had when the level was raised.
 */
export const prefixOf = (topic: TopicImage): string =>
  topic.nameAtUpgrade ?? idPrefix(topic.topicId);

/** The shard of an entry follows from this text, too. */
export const entryName = (prefix: string, id: string): string => `${prefix}/${id}`;

export const prefixIn = (key: Uint8Array): string =>
  textOf(key, 0, Math.max(0, key.indexOf(SLASH)));

/** Tests `prefixIn(key) === prefix` without allocating a string. Hot path of a scan. */
export function hasPrefix(key: Uint8Array, prefix: string): boolean {
  for (let at = 0; at < prefix.length; at++) if (key[at] !== prefix.charCodeAt(at)) return false;
  return key[prefix.length] === SLASH;
}

export const outboxKey = (target: Target): Uint8Array => bytesOf(`/${target}`);

/** No topic has an empty name. */
export const isOutboxKey = (key: Uint8Array): boolean => key[0] === SLASH;

export function targetOf(topicId: TopicId, partition: number, isByKey = false): Target {
  const bytes = Buffer.alloc(TARGET_BYTES);
  bytes.write(topicId, 'base64url');
  bytes.writeInt32BE(isByKey ? ~partition : partition, TOPIC_ID_BYTES);
  return textOf(bytes);
}

export interface Place {
  readonly topicId: TopicId;
  readonly partition: number;
  readonly isByKey: boolean;
}

export function placeOf(target: Target): Place {
  const bytes = Buffer.from(target, 'latin1');
  const topicId = bytes.toString('base64url', 0, TOPIC_ID_BYTES) as TopicId;
  const stored = bytes.readInt32BE(TOPIC_ID_BYTES);
  return { topicId, partition: stored < 0 ? ~stored : stored, isByKey: stored < 0 };
}

/** Where a record goes now that its topic has this many partitions. */
export const presentPartition = (
  { isByKey, partition }: Place,
  key: Uint8Array | undefined,
  partitionCount: number,
): number => (isByKey && key ? partitionForKey(key, partitionCount) : partition);

export function presentTargetIn(entry: Uint8Array, partitionCount: number): Target {
  const place = placeOf(targetIn(entry));
  const partition = presentPartition(place, readNullable(bodyReaderOf(entry)), partitionCount);
  return targetOf(place.topicId, partition, place.isByKey);
}

/** Whether this version can read a record. The functions below rely on it. */
export const isReadable = (key: Uint8Array, value: Uint8Array): boolean =>
  isOutboxKey(key)
    ? (value[0] === VERSION || value[0] === BY_KEY) &&
      key.length === 1 + TARGET_BYTES &&
      value.length > OUTBOX_HEAD_BYTES
    : isRepeating(value)
      ? bodyBytesIn(value) > TICK_DIGITS && tickIn(value) >= 0
      : value[0] === VERSION && value.length > BODY_AT;

export const isRepeating = (entry: Uint8Array): boolean => entry[0] === REPEATING;

const bodyAt = (entry: Uint8Array): number =>
  isRepeating(entry) ? RULE_AT + entry[BODY_AT]! * 256 + entry[BODY_AT + 1]! : BODY_AT;

export const ruleOf = ({ everyMs, timeZone, cron }: Repeat): Rule =>
  `${everyMs} ${timeZone} ${cron.trim().replace(/ +/g, ' ')}`;

export function repeatOf(rule: Rule): Repeat {
  const [everyMs, timeZone = '', ...fields] = rule.split(' ');
  return { cron: fields.join(' '), timeZone, everyMs: Number(everyMs) };
}

export const ruleIn = (repeating: Uint8Array): Rule =>
  textOf(repeating, RULE_AT, bodyAt(repeating));

/** The time of its next tick. It is due then, unless it was postponed. */
export const tickIn = (repeating: Uint8Array): number =>
  Number(textOf(repeating, repeating.length - TICK_DIGITS));

export const tickText = (tickMs: number): string => `${tickMs}`.padStart(TICK_DIGITS, '0');

export const withTick = (body: string, tickMs: number): string =>
  body.slice(0, -TICK_DIGITS) + tickText(tickMs);

export const idIn = (key: Uint8Array): string =>
  Buffer.from(key.subarray(key.indexOf(SLASH) + 1)).toString();

const uint24At = (bytes: Uint8Array, at: number): number =>
  (bytes[at]! << 16) | (bytes[at + 1]! << 8) | bytes[at + 2]!;

const uint48At = (bytes: Uint8Array, at: number): number =>
  uint24At(bytes, at) * 2 ** 24 + uint24At(bytes, at + 3);

/** The due time of an entry or an outbox. Hot path of a scan. */
export const dueOf = (value: Uint8Array): number =>
  ((value[1]! << 8) | value[2]!) * 2 ** 48 + uint48At(value, 3);

export const targetIn = (entry: Uint8Array): Target => textOf(entry, TARGET_AT, BODY_AT);

/** The first 48 bits of its topic id. Hot path of a scan. */
export const shortTopicIdIn = (entry: Uint8Array): number => uint48At(entry, TARGET_AT);

export const shortTopicIdOf = (topicId: TopicId): number =>
  Buffer.from(topicId, 'base64url').readUIntBE(0, 6);

export const bodyIn = (entry: Uint8Array): string => textOf(entry, bodyAt(entry));

export const bodyBytesIn = (entry: Uint8Array): number => entry.length - bodyAt(entry);

export type Body = Pick<ScheduleEntry, 'key' | 'value' | 'headers'>;

export const bodyReaderOf = (entry: Uint8Array): ByteReader =>
  new ByteReader(entry.subarray(bodyAt(entry)));

/** Gives a view. Throws `CorruptError`. */
export function readNullable(reader: ByteReader): Uint8Array | undefined {
  const length = reader.varint();
  return length < 0 ? undefined : reader.view(length);
}

/** Gives views. Throws `CorruptError`. */
export function readBody(reader: ByteReader): Body {
  const [key, value] = [readNullable(reader), readNullable(reader)];
  const headers = Array.from({ length: reader.varint() }, () => ({
    key: reader.utf8(reader.varint()),
    value: readNullable(reader),
  }));
  return { key, value, headers };
}

/** `latestOnly` is a header and no part of the rule, so a change of it moves no tick. */
export function repeatIn(repeating: Uint8Array): Repeat {
  // The search spares a list the headers of all other entries.
  const latestOnly =
    textOf(repeating).includes(LATEST_HEADER) &&
    readBody(bodyReaderOf(repeating)).headers.at(-3)?.key === LATEST_HEADER;
  return { ...repeatOf(ruleIn(repeating)), ...(latestOnly && { latestOnly }) };
}

export const hasKey = (body: string): boolean => body.charCodeAt(0) !== NO_KEY;

/** Copies only the key, as the value behind it may be large. */
export function keyIn(body: string): Uint8Array | undefined {
  const head = new ByteReader(bytesOf(body.slice(0, MAX_VARINT_BYTES)));
  const length = head.varint();
  return length < 0 ? undefined : bytesOf(body.slice(head.position, head.position + length));
}

/** Appends the value of an entry, and returns a view of it. */
export function writeEntry(
  writer: ByteWriter,
  dueMs: number,
  target: Target,
  body: string | Body,
  rule?: Rule,
): Uint8Array {
  const start = writer.length;
  writer.int8(rule === undefined ? VERSION : REPEATING);
  writer.int64(dueMs);
  const at = writer.reserve(TARGET_BYTES);
  for (let i = 0; i < TARGET_BYTES; i++) writer.memory[at + i] = target.charCodeAt(i);
  if (rule !== undefined) {
    writer.int16(rule.length);
    writer.bytes(bytesOf(rule));
  }
  if (typeof body === 'string') {
    writer.bytes(bytesOf(body));
  } else {
    writeNullable(writer, body.key);
    writeNullable(writer, body.value);
    writer.varint(body.headers.length);
    for (const { key, value } of body.headers) {
      writeNullable(writer, Buffer.from(key));
      writeNullable(writer, value);
    }
  }
  return writer.memory.subarray(start, writer.length);
}

function writeNullable(writer: ByteWriter, bytes: Uint8Array | undefined): void {
  writer.varint(bytes?.length ?? -1);
  if (bytes !== undefined) writer.bytes(bytes);
}

/** The most bytes that a batch adds to a body: length, attributes, time and offset. */
export const RECORD_OVERHEAD_BYTES = 10;

export function encodeOutbox(
  { dueMs, producerId, serial, partitionCount }: Omit<Outbox, 'count' | 'records'>,
  bodies: readonly string[],
): Uint8Array {
  const writer = new ByteWriter(
    bodies.reduce((sum, { length }) => sum + length + RECORD_OVERHEAD_BYTES, OUTBOX_HEAD_BYTES + 4),
  );
  writer.int8(partitionCount ? BY_KEY : VERSION);
  writer.int64(dueMs);
  writer.int64(producerId);
  writer.int16(serial);
  writer.int32(bodies.length);
  if (partitionCount) writer.int32(partitionCount);
  const memory = Buffer.from(writer.memory.buffer);
  for (const [index, body] of bodies.entries()) {
    writer.varint(2 + varintBytes(index) + body.length);
    // No attributes, and the time of the batch.
    writer.int16(0);
    writer.varint(index);
    memory.write(body, writer.reserve(body.length), 'latin1');
  }
  return writer.toBytes();
}

/** The records are a view of `value`. Throws `CorruptError`. */
export function decodeOutbox(value: Uint8Array): Outbox {
  const reader = new ByteReader(value);
  const version = reader.int8();
  if (version !== VERSION && version !== BY_KEY)
    throw new CorruptError('an outbox has an unknown version');
  return {
    dueMs: reader.int64(),
    producerId: reader.int64(),
    serial: reader.int16(),
    count: reader.int32(),
    partitionCount: version === BY_KEY ? reader.int32() : 0,
    records: reader.view(reader.remaining),
  };
}

/**
 * The records of an outbox, with ids of their own. The original ids are free again, and may name
 * other records by now.
 */
export function unpackOutbox(
  { producerId, serial, count, records }: Outbox,
  partition: number,
): (Body & { readonly id: string })[] {
  const reader = new ByteReader(records);
  return Array.from({ length: count }, (_, at) => {
    const record = new ByteReader(reader.view(reader.varint()));
    // The attributes, the time and the offset.
    record.skip(2);
    record.varint();
    return { id: `varve-restored-${partition}-${producerId}-${serial}-${at}`, ...readBody(record) };
  });
}
