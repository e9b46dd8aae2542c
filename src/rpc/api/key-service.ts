import type { KeyHeader, KeyRecord, KeyService } from '../generated/varve/v1/key.ts';
import type { MethodsOf } from '../protobuf/proto-codec.ts';
import { ProtoTables } from '../protobuf/proto-table.ts';
import { protoTypes } from '../protobuf/proto-types.ts';
import {
  bytesFieldSize,
  bytesTag,
  type EntryCodec,
  entriesSize,
  integerFieldSize,
  integerTag,
  presentBytesFieldSize,
} from '../protobuf/protobuf.ts';
import { MAX_ENTRIES } from './log-codecs.ts';
import { headerCodec } from './plain-record-codec.ts';

const MIB = 1024 * 1024;

/**
 * The transport limits the size of a request. Its decoded form may have some 200,000 small records.
 */
const heapBytes = (messageBytes: number): number =>
  Math.min(32 * messageBytes + 8 * MIB, 2 * messageBytes + 64 * MIB);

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

const tables = new ProtoTables(protoTypes('varve/v1/key.proto', 'varve.v1'), {
  KeyRecord: recordCodec,
});
const max = { appends: MAX_ENTRIES, reads: MAX_ENTRIES, withdrawn: MAX_ENTRIES };

/** The streams of `varve.v1.KeyService`. */
export const keyMethods: MethodsOf<KeyService> = {
  append: {
    path: '/varve.v1.KeyService/Append',
    request: tables.codec('AppendRequest', { max, heapBytes }),
    response: tables.codec('AppendResponse', { max }),
  },
  readKey: {
    path: '/varve.v1.KeyService/ReadKey',
    request: tables.codec('ReadKeyRequest', { max, heapBytes }),
    response: tables.codec('ReadKeyResponse', { max }),
  },
};
