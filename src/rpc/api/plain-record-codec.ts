import { CorruptError } from '../../codec/reader.ts';
import {
  bytesTag,
  type EntryCodec,
  entriesSize,
  integerFieldSize,
  integerTag,
  messageFieldSize,
  ProtobufReader,
  type ProtobufWriter,
  presentBytesFieldSize,
  textFieldSize,
} from '../protobuf/protobuf.ts';
import type { PlainHeader, PlainRecord, PlainRecords } from './log-messages.ts';

/**
 * `varve.v1.Record`, for clients that do not build batches. Its keys and values are `optional`: an
 * empty one is written, a missing one is not.
 */

/** Most headers of one record. */
export const MAX_HEADERS = 10_000;

/** Size of a repeated field of records. */
export function plainRecordsSize(records: Iterable<PlainRecord> = []): number {
  let size = 0;
  for (const record of records) size += messageFieldSize(plainRecordSize(record));
  return size;
}

export function writePlainRecords(
  writer: ProtobufWriter,
  field: number,
  records: Iterable<PlainRecord> = [],
): void {
  for (const record of records) {
    writer.startBytes(field, plainRecordSize(record));
    writePlainRecord(writer, record);
  }
}

const plainRecordSize = (record: PlainRecord): number =>
  presentBytesFieldSize(record.key) +
  presentBytesFieldSize(record.value) +
  entriesSize(headerCodec, record.headers) +
  integerFieldSize(record.timestampMs) +
  integerFieldSize(record.offset);

function writePlainRecord(writer: ProtobufWriter, record: PlainRecord): void {
  writer.presentBytesField(1, record.key);
  writer.presentBytesField(2, record.value);
  writer.entries(3, headerCodec, record.headers);
  writer.integerField(4, record.timestampMs);
  writer.integerField(5, record.offset);
}

/**
 * The records of a request, still encoded. Each is decoded when an iteration reaches it: decoded at
 * once, many small ones would take many times their bytes. The iteration throws `CorruptError` at a
 * malformed record.
 */
export class EncodedRecords implements PlainRecords {
  readonly length: number;
  readonly #message: Uint8Array;
  readonly #field: number;

  /** @param message the message that holds the records as `length` elements of a repeated field */
  constructor(message: Uint8Array, field: number, length: number) {
    this.#message = message;
    this.#field = field;
    this.length = length;
  }

  *[Symbol.iterator](): Iterator<PlainRecord> {
    const reader = new ProtobufReader(this.#message);
    while (reader.hasMore) {
      const tag = reader.tag();
      if (tag === bytesTag(this.#field)) yield readPlainRecord(reader);
      else reader.skip(tag);
    }
  }
}

export const readPlainRecord = (reader: ProtobufReader): PlainRecord =>
  reader.entry(plainRecordCodec);

function readFields(reader: ProtobufReader): PlainRecord {
  let key: Uint8Array | undefined;
  let value: Uint8Array | undefined;
  let timestampMs = 0;
  let offset = 0;
  const headers: PlainHeader[] = [];
  while (reader.hasMore) {
    const tag = reader.tag();
    if (tag === bytesTag(1)) key = reader.bytes();
    else if (tag === bytesTag(2)) value = reader.bytes();
    else if (tag === bytesTag(3)) headers.push(reader.entry(headerCodec));
    else if (tag === integerTag(4)) timestampMs = reader.int64();
    else if (tag === integerTag(5)) offset = reader.int64();
    else reader.skip(tag);
    if (headers.length > MAX_HEADERS)
      throw new CorruptError(`a record has more than ${MAX_HEADERS} headers`);
  }
  return { key, value, headers, timestampMs, offset };
}

export const plainRecordCodec: EntryCodec<PlainRecord> = {
  size: plainRecordSize,
  write: writePlainRecord,
  read: readFields,
};

/** A header of a record. `varve.v1.KeyHeader` has the same fields. */
export const headerCodec: EntryCodec<PlainHeader> = {
  size: ({ key, value }) => textFieldSize(key) + presentBytesFieldSize(value),

  write(writer, { key, value }) {
    writer.textField(1, key);
    writer.presentBytesField(2, value);
  },

  read(reader) {
    let key = '';
    let value: Uint8Array | undefined;
    while (reader.hasMore) {
      const tag = reader.tag();
      if (tag === bytesTag(1)) key = reader.name();
      else if (tag === bytesTag(2)) value = reader.bytes();
      else reader.skip(tag);
    }
    return { key, value };
  },
};
