import { ByteReader, CorruptError, corruptIfBroken } from '../../base/codec/reader.ts';
import { ByteWriter } from '../../base/codec/writer.ts';
import { producerId, topicId } from '../../base/model/ids.ts';
import type { KeyedBytes } from '../coordinator/partition-log.ts';
import {
  numberTag,
  readCompactString,
  readString,
  readTags,
  type Tag,
  writeCompactString,
  writeString,
  writeTags,
} from '../coordinator/record-strings.ts';
import {
  type EnlistedTopic,
  STATUSES,
  type Transaction,
  type TransactionRecord,
} from './transaction-state.ts';

/**
 * Kafka's TransactionLogKey and version 1 of its TransactionLogValue, so that its tools can read
 * the topic. The tags from 10,000 on are Varve's own.
 */
const KEY_TYPE = 0;
const VALUE_VERSION = 1;
const PREVIOUS_ID_TAG = 0;
const NEXT_ID_TAG = 1;
const PREVIOUS_EPOCH_TAG = 10_000;
const UNCLEAN_EPOCH_TAG = 10_001;
/** A tag of each topic. */
const TOPIC_ID_TAG = 10_000;

export function encodeTransactionRecord(record: TransactionRecord): KeyedBytes {
  const key = new ByteWriter(64);
  key.int16(KEY_TYPE);
  writeString(key, record.transactionalId);
  return { key: key.toBytes(), value: record.transaction && encodeValue(record.transaction) };
}

/**
 * Undefined for a kind of record that this version does not know.
 *
 * @throws CorruptError if it is malformed
 */
export function decodeTransactionRecord({ key, value }: KeyedBytes): TransactionRecord | undefined {
  return corruptIfBroken(() => {
    const reader = new ByteReader(key);
    if (reader.int16() !== KEY_TYPE) return undefined;
    return { transactionalId: readString(reader), transaction: value && decodeValue(value) };
  });
}

function encodeValue(transaction: Transaction): Uint8Array {
  const { topics, previous, nextProducerId, uncleanEpoch } = transaction;
  const out = new ByteWriter(128);
  out.int16(VALUE_VERSION);
  out.int64(transaction.producerId);
  out.int16(transaction.producerEpoch);
  out.int32(transaction.timeoutMs);
  out.int8(STATUSES.indexOf(transaction.status));
  out.uvarint(topics.length + 1);
  for (const { topic, topicId: id, partitions } of topics) {
    writeCompactString(out, topic);
    out.uvarint(partitions.length + 1);
    for (const partition of partitions) out.int32(partition);
    writeTags(out, [[TOPIC_ID_TAG, Buffer.from(id, 'base64url')]]);
  }
  out.int64(transaction.updatedMs);
  out.int64(transaction.startedMs);
  const tags: Tag[] = [];
  if (previous !== null) tags.push(numberTag(PREVIOUS_ID_TAG, previous.producerId));
  if (nextProducerId !== null) tags.push(numberTag(NEXT_ID_TAG, nextProducerId));
  if (previous !== null) tags.push(numberTag(PREVIOUS_EPOCH_TAG, previous.producerEpoch));
  if (uncleanEpoch !== undefined) tags.push(numberTag(UNCLEAN_EPOCH_TAG, uncleanEpoch));
  writeTags(out, tags);
  return out.toBytes();
}

function decodeValue(value: Uint8Array): Transaction {
  const reader = new ByteReader(value);
  const version = reader.int16();
  if (version !== VALUE_VERSION) throw new CorruptError(`a transaction has version ${version}`);
  const producer = { producerId: producerId(reader.int64()), producerEpoch: reader.int16() };
  const timeoutMs = reader.int32();
  const status = STATUSES[reader.int8()];
  if (status === undefined) throw new CorruptError('a transaction has an unknown status');
  const topics = readArray(reader, () => readTopic(reader));
  const times = { updatedMs: reader.int64(), startedMs: reader.int64() };
  const tags = readTags(reader);
  const [previousId, nextId, previousEpoch, uncleanEpoch] = [
    PREVIOUS_ID_TAG,
    NEXT_ID_TAG,
    PREVIOUS_EPOCH_TAG,
    UNCLEAN_EPOCH_TAG,
  ].map((tag) => tags.get(tag)?.int64());
  // Releases up to 0.5.0 stored any id that a producer claimed. A negative one names no producer.
  const previous =
    previousId === undefined || previousId < 0 || previousEpoch === undefined
      ? null
      : { producerId: producerId(previousId), producerEpoch: previousEpoch };
  const nextProducerId = nextId === undefined ? null : producerId(nextId);
  return {
    ...producer,
    timeoutMs,
    status,
    topics,
    ...times,
    previous,
    nextProducerId,
    uncleanEpoch,
  };
}

function readTopic(reader: ByteReader): EnlistedTopic {
  const topic = readCompactString(reader);
  const partitions = readArray(reader, () => reader.int32());
  const id = readTags(reader).get(TOPIC_ID_TAG);
  if (id === undefined) throw new CorruptError(`topic ${topic} of a transaction has no id`);
  return {
    topic,
    topicId: topicId(Buffer.from(id.view(id.remaining)).toString('base64url')),
    partitions,
  };
}

const readArray = <Item>(reader: ByteReader, read: () => Item): Item[] =>
  Array.from({ length: reader.count(Math.max(0, reader.uvarint() - 1), 1) }, read);
