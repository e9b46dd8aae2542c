import { CorruptError } from '../../codec/reader.ts';
import { scheduleRequestMessage, sizeScheduleEntry } from '../generated/varve/v1/schedule.codec.ts';
import type {
  ListSchedulesRequest,
  ListSchedulesResponse,
  Repeat,
  ScheduleEntry,
  ScheduleRequest,
  ScheduleResponse,
} from '../generated/varve/v1/schedule.ts';
import type { MessageCodec, Method } from '../method.ts';
import { generatedCodec } from '../protobuf/generated-codec.ts';
import { reflectedCodec, reflectedRequestCodec } from '../protobuf/proto-codec.ts';
import { protoTypes } from '../protobuf/proto-types.ts';
import { requestHeapBytes } from '../protobuf/protobuf.ts';
import { Layout } from '../protobuf/protobuf-writer.ts';

// The calls of `proto/varve/v1/schedule.proto`.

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

/** The bytes of an entry in a request, without its tag and length. */
export function scheduleEntryBytes(entry: ScheduleEntry): number {
  const layout = new Layout();
  sizeScheduleEntry(layout, entry);
  return layout.sizes[0]!;
}

const typeOf = protoTypes('varve/v1/schedule.proto', 'varve.v1');
const { encode, decode } = generatedCodec(scheduleRequestMessage, {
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
    return decode(bytes);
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
