import { CorruptError } from '../../codec/reader.ts';
import type {
  ListSchedulesRequest,
  ListSchedulesResponse,
  Repeat,
  ScheduleEntry,
  ScheduleHeader,
  ScheduleRequest,
  ScheduleResponse,
} from '../generated/varve/v1/schedule.ts';
import type { MessageCodec, Method } from '../method.ts';
import { reflectedCodec, reflectedRequestCodec } from '../protobuf/proto-codec.ts';
import { ProtoTables } from '../protobuf/proto-table.ts';
import { protoTypes } from '../protobuf/proto-types.ts';
import {
  boolFieldSize,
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
import { MAX_ENTRIES } from './log-codecs.ts';
import { headerCodec } from './plain-record-codec.ts';
import { topicIdIn } from './topic-id.ts';

// The calls of `proto/varve/v1/schedule.proto`. The codec of `ScheduleEntry` follows the rules of
// `log-codecs.ts`.

export const MAX_SCHEDULE_REQUEST_BYTES: number = 5 * 1024 * 1024;
/** The most bytes of key, value and headers of one record. */
export const MAX_SCHEDULED_BYTES: number = 4 * 1024 * 1024;
export const MAX_SCHEDULED_HEADERS = 1_000;
export const MAX_ID_BYTES = 256;
/** A year. */
export const MAX_SCHEDULE_MS: number = 366 * 24 * 3_600_000;
/** A serial becomes the producer epoch of a batch, which has 16 bits. */
export const MAX_SERIAL = 32_767;
/** The `delayMs` of an entry that repeats. Nodes of 0.5.0 refuse any other. */
export const repeatDelayMs = ({ latestOnly }: Repeat): number => (latestOnly ? -2 : -1);
export const MIN_EVERY_MS = 1_000;
/** The limit for one request: each repeating entry may cost a broker a millisecond. */
export const MAX_REPEATING_ENTRIES = 32;
export const MAX_LISTED = 1_000;
export const DEFAULT_LISTED = 100;

export const repeats = ({ cancel, repeat }: ScheduleEntry): boolean =>
  repeat !== undefined && !cancel;

const repeatCodec: EntryCodec<Repeat> = {
  size: ({ cron, timeZone, everyMs, latestOnly }) =>
    textFieldSize(cron) +
    textFieldSize(timeZone) +
    integerFieldSize(everyMs) +
    (latestOnly === undefined ? 0 : 2),

  write(writer, { cron, timeZone, everyMs, latestOnly }) {
    writer.textField(1, cron);
    writer.textField(2, timeZone);
    writer.integerField(3, everyMs);
    if (latestOnly !== undefined) writer.presentIntegerField(4, Number(latestOnly));
  },

  read(reader) {
    const repeat = {
      cron: '',
      timeZone: '',
      everyMs: 0,
      latestOnly: undefined as boolean | undefined,
    };
    while (reader.hasMore) {
      const tag = reader.tag();
      if (tag === bytesTag(1)) repeat.cron = reader.text();
      else if (tag === bytesTag(2)) repeat.timeZone = reader.text();
      else if (tag === integerTag(3)) repeat.everyMs = reader.int64();
      else if (tag === integerTag(4)) repeat.latestOnly = reader.bool();
      else reader.skip(tag);
    }
    return repeat;
  },
};

const entryCodec: EntryCodec<ScheduleEntry> = {
  size: (entry) =>
    textFieldSize(entry.id) +
    boolFieldSize(entry.cancel) +
    integerFieldSize(entry.atMs) +
    integerFieldSize(entry.delayMs) +
    presentIntegerFieldSize(entry.partition) +
    presentBytesFieldSize(entry.key) +
    presentBytesFieldSize(entry.value) +
    entriesSize(headerCodec, entry.headers) +
    (entry.repeat === undefined ? 0 : entriesSize(repeatCodec, [entry.repeat])),

  write(writer, entry) {
    writer.textField(1, entry.id);
    writer.boolField(2, entry.cancel);
    writer.integerField(3, entry.atMs);
    writer.integerField(4, entry.delayMs);
    writer.presentIntegerField(5, entry.partition);
    writer.presentBytesField(6, entry.key);
    writer.presentBytesField(7, entry.value);
    writer.entries(8, headerCodec, entry.headers);
    if (entry.repeat !== undefined) writer.entries(9, repeatCodec, [entry.repeat]);
  },

  read(reader) {
    const entry = {
      id: '',
      cancel: false,
      atMs: 0,
      delayMs: 0,
      partition: undefined as number | undefined,
      key: undefined as Uint8Array | undefined,
      value: undefined as Uint8Array | undefined,
      headers: [] as ScheduleHeader[],
      repeat: undefined as Repeat | undefined,
    };
    while (reader.hasMore) {
      const tag = reader.tag();
      if (tag === bytesTag(1)) entry.id = reader.text();
      else if (tag === integerTag(2)) entry.cancel = reader.bool();
      else if (tag === integerTag(3)) entry.atMs = reader.int64();
      else if (tag === integerTag(4)) entry.delayMs = reader.int64();
      else if (tag === integerTag(5)) entry.partition = reader.int32();
      else if (tag === bytesTag(6)) entry.key = reader.bytes();
      else if (tag === bytesTag(7)) entry.value = reader.bytes();
      else if (tag === bytesTag(8)) entry.headers.push(reader.entry(headerCodec));
      else if (tag === bytesTag(9)) entry.repeat = reader.entry(repeatCodec);
      else reader.skip(tag);
    }
    return entry;
  },
};

/** The bytes of an entry in a request, without its tag and length. */
export const scheduleEntryBytes: (entry: ScheduleEntry) => number = entryCodec.size;

const typeOf = protoTypes('varve/v1/schedule.proto', 'varve.v1');
const tables = new ProtoTables(typeOf, { ScheduleEntry: entryCodec });
const { encode, decode } = tables.codec<ScheduleRequest>('ScheduleRequest', {
  max: { entries: MAX_ENTRIES },
  heapBytes: requestHeapBytes,
});

const requestCodec: MessageCodec<ScheduleRequest> = {
  encode,
  decode(bytes) {
    if (bytes.length > MAX_SCHEDULE_REQUEST_BYTES) {
      throw new CorruptError(
        `${bytes.length} bytes are more than the ${MAX_SCHEDULE_REQUEST_BYTES} allowed`,
      );
    }
    const request = decode(bytes);
    return { ...request, topicId: topicIdIn(request.topicId) };
  },
};

export const scheduleMethod: Method<ScheduleRequest, ScheduleResponse> = {
  path: '/varve.v1.ScheduleService/Schedule',
  request: requestCodec,
  response: reflectedCodec(() => typeOf('ScheduleResponse')),
};

export const listSchedulesMethod: Method<ListSchedulesRequest, ListSchedulesResponse> = {
  path: '/varve.v1.ScheduleService/ListSchedules',
  request: reflectedRequestCodec(() => typeOf('ListSchedulesRequest')),
  response: reflectedCodec(() => typeOf('ListSchedulesResponse')),
};
