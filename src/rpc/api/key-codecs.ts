import { errorFieldSize, readError, writeError } from '../error-codec.ts';
import type { Error as ErrorMessage } from '../generated/varve/v1/error.ts';
import type {
  KeyAppend,
  KeyAppended,
  KeyHeader,
  KeyRead,
  KeyRecord,
  KeyRecords,
  KeyVersion,
  WithdrawnRead,
} from '../generated/varve/v1/key.ts';
import {
  boolFieldSize,
  bytesFieldSize,
  bytesTag,
  type EntryCodec,
  entriesSize,
  integerFieldSize,
  integerTag,
  presentBytesFieldSize,
  presentIntegerFieldSize,
  textFieldSize,
} from '../protobuf/protobuf.ts';
import { headerCodec } from './plain-record-codec.ts';

// The items of `proto/varve/v1/key.proto`, written by hand after the rules of `log-codecs.ts`.

const NO_BYTES: Uint8Array = new Uint8Array(0);

const recordCodec: EntryCodec<KeyRecord> = {
  size: (record) =>
    bytesFieldSize(record.key.length) +
    presentBytesFieldSize(record.value) +
    entriesSize(headerCodec, record.headers) +
    integerFieldSize(record.offset) +
    integerFieldSize(record.timestampMs),

  write(writer, record) {
    writer.bytesField(1, record.key);
    writer.presentBytesField(2, record.value);
    writer.entries(3, headerCodec, record.headers);
    writer.integerField(4, record.offset);
    writer.integerField(5, record.timestampMs);
  },

  read(reader) {
    let key = NO_BYTES;
    let value: Uint8Array | undefined;
    let offset = 0;
    let timestampMs = 0;
    const headers: KeyHeader[] = [];
    while (reader.hasMore) {
      const tag = reader.tag();
      if (tag === bytesTag(1)) key = reader.bytes();
      else if (tag === bytesTag(2)) value = reader.bytes();
      else if (tag === bytesTag(3)) headers.push(reader.entry(headerCodec));
      else if (tag === integerTag(4)) offset = reader.int64();
      else if (tag === integerTag(5)) timestampMs = reader.int64();
      else reader.skip(tag);
    }
    return { key, value, headers, offset, timestampMs };
  },
};

const versionCodec: EntryCodec<KeyVersion> = {
  size: ({ key, version }) => bytesFieldSize(key.length) + presentIntegerFieldSize(version),

  write(writer, { key, version }) {
    writer.bytesField(1, key);
    writer.presentIntegerField(2, version);
  },

  read(reader) {
    let key = NO_BYTES;
    let version: number | undefined;
    while (reader.hasMore) {
      const tag = reader.tag();
      if (tag === bytesTag(1)) key = reader.bytes();
      else if (tag === integerTag(2)) version = reader.int64();
      else reader.skip(tag);
    }
    return { key, version };
  },
};

export const keyAppendCodec: EntryCodec<KeyAppend> = {
  size: (append) =>
    integerFieldSize(append.correlationId) +
    textFieldSize(append.topic) +
    textFieldSize(append.topicId) +
    integerFieldSize(append.partition) +
    textFieldSize(append.id) +
    entriesSize(recordCodec, append.records) +
    entriesSize(versionCodec, append.conditions) +
    integerFieldSize(append.timeoutMs),

  write(writer, append) {
    writer.integerField(1, append.correlationId);
    writer.textField(2, append.topic);
    writer.textField(3, append.topicId);
    writer.integerField(4, append.partition);
    writer.textField(5, append.id);
    writer.entries(6, recordCodec, append.records);
    writer.entries(7, versionCodec, append.conditions);
    writer.integerField(8, append.timeoutMs);
  },

  read(reader) {
    let correlationId = 0;
    let topic = '';
    let topicId = '';
    let partition = 0;
    let id = '';
    let timeoutMs = 0;
    const records: KeyRecord[] = [];
    const conditions: KeyVersion[] = [];
    while (reader.hasMore) {
      const tag = reader.tag();
      if (tag === integerTag(1)) correlationId = reader.int32();
      else if (tag === bytesTag(2)) topic = reader.name();
      else if (tag === bytesTag(3)) topicId = reader.name();
      else if (tag === integerTag(4)) partition = reader.int32();
      else if (tag === bytesTag(5)) id = reader.text();
      else if (tag === bytesTag(6)) records.push(reader.entry(recordCodec));
      else if (tag === bytesTag(7)) conditions.push(reader.entry(versionCodec));
      else if (tag === integerTag(8)) timeoutMs = reader.int32();
      else reader.skip(tag);
    }
    return { correlationId, topic, topicId, partition, id, records, conditions, timeoutMs };
  },
};

export const keyAppendedCodec: EntryCodec<KeyAppended> = {
  size: (response) =>
    integerFieldSize(response.correlationId) +
    errorFieldSize(response.error) +
    entriesSize(versionCodec, response.versions) +
    entriesSize(versionCodec, response.conflicts) +
    boolFieldSize(response.duplicate) +
    integerFieldSize(response.endOffset) +
    presentIntegerFieldSize(response.timestampMs),

  write(writer, response) {
    writer.integerField(1, response.correlationId);
    writeError(writer, 2, response.error);
    writer.entries(3, versionCodec, response.versions);
    writer.entries(4, versionCodec, response.conflicts);
    writer.boolField(5, response.duplicate);
    writer.integerField(6, response.endOffset);
    writer.presentIntegerField(7, response.timestampMs);
  },

  read(reader) {
    let correlationId = 0;
    let error: ErrorMessage | undefined;
    let duplicate = false;
    let endOffset = 0;
    let timestampMs: number | undefined;
    const versions: KeyVersion[] = [];
    const conflicts: KeyVersion[] = [];
    while (reader.hasMore) {
      const tag = reader.tag();
      if (tag === integerTag(1)) correlationId = reader.int32();
      else if (tag === bytesTag(2)) error = readError(reader);
      else if (tag === bytesTag(3)) versions.push(reader.entry(versionCodec));
      else if (tag === bytesTag(4)) conflicts.push(reader.entry(versionCodec));
      else if (tag === integerTag(5)) duplicate = reader.bool();
      else if (tag === integerTag(6)) endOffset = reader.int64();
      else if (tag === integerTag(7)) timestampMs = reader.int64();
      else reader.skip(tag);
    }
    return { correlationId, error, versions, conflicts, duplicate, endOffset, timestampMs };
  },
};

export const keyReadCodec: EntryCodec<KeyRead> = {
  size: (read) =>
    integerFieldSize(read.correlationId) +
    textFieldSize(read.topic) +
    textFieldSize(read.topicId) +
    integerFieldSize(read.partition) +
    bytesFieldSize(read.key.length) +
    presentIntegerFieldSize(read.after) +
    presentIntegerFieldSize(read.before) +
    boolFieldSize(read.backwards) +
    integerFieldSize(read.limit) +
    boolFieldSize(read.stale) +
    integerFieldSize(read.maxWaitMs) +
    textFieldSize(read.appendId) +
    presentIntegerFieldSize(read.announceAboveBytes),

  write(writer, read) {
    writer.integerField(1, read.correlationId);
    writer.textField(2, read.topic);
    writer.textField(3, read.topicId);
    writer.integerField(4, read.partition);
    writer.bytesField(5, read.key);
    writer.presentIntegerField(6, read.after);
    writer.presentIntegerField(7, read.before);
    writer.boolField(8, read.backwards);
    writer.integerField(9, read.limit);
    writer.boolField(10, read.stale);
    writer.integerField(11, read.maxWaitMs);
    writer.textField(12, read.appendId);
    writer.presentIntegerField(13, read.announceAboveBytes);
  },

  read(reader) {
    const read: { -readonly [name in keyof KeyRead]: KeyRead[name] } = {
      correlationId: 0,
      topic: '',
      topicId: '',
      partition: 0,
      key: NO_BYTES,
      after: undefined,
      before: undefined,
      backwards: false,
      limit: 0,
      stale: false,
      maxWaitMs: 0,
      appendId: '',
      announceAboveBytes: undefined,
    };
    while (reader.hasMore) {
      const tag = reader.tag();
      if (tag === integerTag(1)) read.correlationId = reader.int32();
      else if (tag === bytesTag(2)) read.topic = reader.name();
      else if (tag === bytesTag(3)) read.topicId = reader.name();
      else if (tag === integerTag(4)) read.partition = reader.int32();
      else if (tag === bytesTag(5)) read.key = reader.bytes();
      else if (tag === integerTag(6)) read.after = reader.int64();
      else if (tag === integerTag(7)) read.before = reader.int64();
      else if (tag === integerTag(8)) read.backwards = reader.bool();
      else if (tag === integerTag(9)) read.limit = reader.int32();
      else if (tag === integerTag(10)) read.stale = reader.bool();
      else if (tag === integerTag(11)) read.maxWaitMs = reader.int32();
      else if (tag === bytesTag(12)) read.appendId = reader.text();
      else if (tag === integerTag(13)) read.announceAboveBytes = reader.int32();
      else reader.skip(tag);
    }
    return read;
  },
};

export const withdrawnReadCodec: EntryCodec<WithdrawnRead> = {
  size: ({ correlationId }) => integerFieldSize(correlationId),

  write(writer, { correlationId }) {
    writer.integerField(1, correlationId);
  },

  read(reader) {
    let correlationId = 0;
    while (reader.hasMore) {
      const tag = reader.tag();
      if (tag === integerTag(1)) correlationId = reader.int32();
      else reader.skip(tag);
    }
    return { correlationId };
  },
};

export const keyRecordsCodec: EntryCodec<KeyRecords> = {
  size: (response) =>
    integerFieldSize(response.correlationId) +
    errorFieldSize(response.error) +
    entriesSize(recordCodec, response.records) +
    presentIntegerFieldSize(response.version) +
    boolFieldSize(response.more) +
    presentIntegerFieldSize(response.appendVersion) +
    presentIntegerFieldSize(response.erasedVersion) +
    presentIntegerFieldSize(response.announcedBytes),

  write(writer, response) {
    writer.integerField(1, response.correlationId);
    writeError(writer, 2, response.error);
    writer.entries(3, recordCodec, response.records);
    writer.presentIntegerField(4, response.version);
    writer.boolField(5, response.more);
    writer.presentIntegerField(6, response.appendVersion);
    writer.presentIntegerField(7, response.erasedVersion);
    writer.presentIntegerField(8, response.announcedBytes);
  },

  read(reader) {
    let correlationId = 0;
    let error: ErrorMessage | undefined;
    let version: number | undefined;
    let more = false;
    let appendVersion: number | undefined;
    let erasedVersion: number | undefined;
    let announcedBytes: number | undefined;
    const records: KeyRecord[] = [];
    while (reader.hasMore) {
      const tag = reader.tag();
      if (tag === integerTag(1)) correlationId = reader.int32();
      else if (tag === bytesTag(2)) error = readError(reader);
      else if (tag === bytesTag(3)) records.push(reader.entry(recordCodec));
      else if (tag === integerTag(4)) version = reader.int64();
      else if (tag === integerTag(5)) more = reader.bool();
      else if (tag === integerTag(6)) appendVersion = reader.int64();
      else if (tag === integerTag(7)) erasedVersion = reader.int64();
      else if (tag === integerTag(8)) announcedBytes = reader.int32();
      else reader.skip(tag);
    }
    return {
      correlationId,
      error,
      records,
      version,
      more,
      appendVersion,
      erasedVersion,
      announcedBytes,
    };
  },
};
