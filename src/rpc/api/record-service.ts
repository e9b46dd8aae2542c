import type * as messages from '../generated/varve/records/v1/records.ts';
import { type MethodsOf, reflectedMethods } from '../protobuf/proto-codec.ts';
import { ProtoTables } from '../protobuf/proto-table.ts';
import { protoTypes } from '../protobuf/proto-types.ts';
import {
  bytesTag,
  type EntryCodec,
  entriesSize,
  integerFieldSize,
  integerTag,
  presentBytesFieldSize,
  presentIntegerFieldSize,
  requestHeapBytes,
  textFieldSize,
} from '../protobuf/protobuf.ts';
import { headerCodec } from './plain-record-codec.ts';

// The calls of `proto/varve/records/v1/records.proto`. The codecs of records follow the rules of
// `log-codecs.ts`.

export const RECORDS_PROTO = 'varve/records/v1/records.proto';
/** The most records of one request or response. */
export const MAX_RECORDS = 10_000;
/** The cursor of a topic with 100,000 partitions fits. */
export const MAX_CURSOR_BYTES: number = 1024 * 1024;

type Draft<T> = { -readonly [name in keyof T]: T[name] };

const idBytesOf = ({ deduplicationId }: messages.NewRecord): Uint8Array | undefined =>
  deduplicationId === undefined ? undefined : Buffer.from(deduplicationId);

const newRecordCodec: EntryCodec<messages.NewRecord> = {
  size: (record) =>
    presentBytesFieldSize(record.key) +
    presentBytesFieldSize(record.value) +
    entriesSize(headerCodec, record.headers) +
    integerFieldSize(record.timestampMs) +
    presentIntegerFieldSize(record.partition) +
    integerFieldSize(record.delayMs) +
    integerFieldSize(record.atMs) +
    textFieldSize(record.scheduleId) +
    presentBytesFieldSize(idBytesOf(record)),

  write(writer, record) {
    writer.presentBytesField(1, record.key);
    writer.presentBytesField(2, record.value);
    writer.entries(3, headerCodec, record.headers);
    writer.integerField(4, record.timestampMs);
    writer.presentIntegerField(5, record.partition);
    writer.integerField(6, record.delayMs);
    writer.integerField(7, record.atMs);
    writer.textField(8, record.scheduleId);
    writer.presentBytesField(9, idBytesOf(record));
  },

  read(reader) {
    const headers: messages.Header[] = [];
    const record: Draft<messages.NewRecord> = {
      key: undefined,
      value: undefined,
      headers,
      timestampMs: 0,
      partition: undefined,
      delayMs: 0,
      atMs: 0,
      scheduleId: '',
      deduplicationId: undefined,
    };
    while (reader.hasMore) {
      const tag = reader.tag();
      if (tag === bytesTag(1)) record.key = reader.bytes();
      else if (tag === bytesTag(2)) record.value = reader.bytes();
      else if (tag === bytesTag(3)) headers.push(reader.entry(headerCodec));
      else if (tag === integerTag(4)) record.timestampMs = reader.int64();
      else if (tag === integerTag(5)) record.partition = reader.int32();
      else if (tag === integerTag(6)) record.delayMs = reader.int64();
      else if (tag === integerTag(7)) record.atMs = reader.int64();
      else if (tag === bytesTag(8)) record.scheduleId = reader.text();
      else if (tag === bytesTag(9)) record.deduplicationId = reader.text();
      else reader.skip(tag);
    }
    return record;
  },
};

const recordCodec: EntryCodec<messages.Record> = {
  size: (record) =>
    presentBytesFieldSize(record.key) +
    presentBytesFieldSize(record.value) +
    entriesSize(headerCodec, record.headers) +
    integerFieldSize(record.timestampMs) +
    integerFieldSize(record.offset) +
    textFieldSize(record.topic) +
    integerFieldSize(record.partition) +
    integerFieldSize(record.attempt) +
    integerFieldSize(record.jobId),

  write(writer, record) {
    writer.presentBytesField(1, record.key);
    writer.presentBytesField(2, record.value);
    writer.entries(3, headerCodec, record.headers);
    writer.integerField(4, record.timestampMs);
    writer.integerField(5, record.offset);
    writer.textField(6, record.topic);
    writer.integerField(7, record.partition);
    writer.integerField(8, record.attempt);
    writer.integerField(9, record.jobId);
  },

  read(reader) {
    const headers: messages.Header[] = [];
    const record: Draft<messages.Record> = {
      key: undefined,
      value: undefined,
      headers,
      timestampMs: 0,
      offset: 0,
      topic: '',
      partition: 0,
      attempt: 0,
      jobId: 0,
    };
    while (reader.hasMore) {
      const tag = reader.tag();
      if (tag === bytesTag(1)) record.key = reader.bytes();
      else if (tag === bytesTag(2)) record.value = reader.bytes();
      else if (tag === bytesTag(3)) headers.push(reader.entry(headerCodec));
      else if (tag === integerTag(4)) record.timestampMs = reader.int64();
      else if (tag === integerTag(5)) record.offset = reader.int64();
      else if (tag === bytesTag(6)) record.topic = reader.name();
      else if (tag === integerTag(7)) record.partition = reader.int32();
      else if (tag === integerTag(8)) record.attempt = reader.int32();
      else if (tag === integerTag(9)) record.jobId = reader.int64();
      else reader.skip(tag);
    }
    return record;
  },
};

/** The most records fit, however small they are, with a few headers each. */
const sendHeapBytes = (messageBytes: number): number =>
  requestHeapBytes(messageBytes) + 1_500 * MAX_RECORDS;

export type RecordMethods = MethodsOf<messages.RecordService>;

const { send, append, read, consume, take } = reflectedMethods<RecordMethods>(RECORDS_PROTO, {
  maxBytes: Number.POSITIVE_INFINITY,
  maxFields: 2 * MAX_RECORDS,
  heapBytes: requestHeapBytes,
});
const tables = new ProtoTables(protoTypes(RECORDS_PROTO, 'varve.records.v1'), {
  NewRecord: newRecordCodec,
  Record: recordCodec,
});
const max = { topic: 1024, id: 1024, nextId: 1024, cursor: MAX_CURSOR_BYTES };

export const recordMethods: RecordMethods = {
  send: {
    path: send.path,
    request: tables.codec('SendRequest', { max, heapBytes: sendHeapBytes }),
    response: tables.codec('SendResponse', { max }),
  },
  append,
  read: { ...read, response: tables.codec('ReadResponse', { max }) },
  consume: { ...consume, response: tables.codec('ConsumeResponse', { max }) },
  take: { ...take, response: tables.codec('TakeResponse', { max }) },
};
