import * as records from '../generated/varve/records/v1/records.codec.ts';
import type { RecordService } from '../generated/varve/records/v1/records.ts';
import { generatedCodec } from '../protobuf/generated-codec.ts';
import { type MethodsOf, reflectedMethods } from '../protobuf/proto-codec.ts';
import { requestHeapBytes } from '../protobuf/protobuf.ts';

// The calls of `proto/varve/records/v1/records.proto`.

export const RECORDS_PROTO = 'varve/records/v1/records.proto';
/** The most records of one request or response. */
export const MAX_RECORDS = 10_000;

/** The most records fit, however small they are, with a few headers each. */
const sendHeapBytes = (messageBytes: number): number =>
  requestHeapBytes(messageBytes) + 1_500 * MAX_RECORDS;

export type RecordMethods = MethodsOf<RecordService>;

const { send, append, read, consume, take } = reflectedMethods<RecordMethods>(RECORDS_PROTO, {
  maxBytes: Number.POSITIVE_INFINITY,
  maxFields: 2 * MAX_RECORDS,
  heapBytes: requestHeapBytes,
});

export const recordMethods: RecordMethods = {
  send: {
    path: send.path,
    request: generatedCodec(records.sendRequestMessage, {
      heapBytes: sendHeapBytes,
    }),
    response: generatedCodec(records.sendResponseMessage),
  },
  append,
  read: { ...read, response: generatedCodec(records.readResponseMessage) },
  consume: {
    ...consume,
    response: generatedCodec(records.consumeResponseMessage),
  },
  take: { ...take, response: generatedCodec(records.takeResponseMessage) },
};
