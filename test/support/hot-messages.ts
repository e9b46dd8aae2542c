import type * as protobuf from 'protobufjs';
import { crc32c } from '../../src/base/codec/crc32c.ts';
import { keyMethods } from '../../src/base/rpc/api/key-service.ts';
import { fetchMethod, produceMethod } from '../../src/base/rpc/api/log-service.ts';
import { workMethod } from '../../src/base/rpc/api/queue-service.ts';
import { recordMethods } from '../../src/base/rpc/api/record-service.ts';
import { scheduleMethod } from '../../src/base/rpc/api/schedule-service.ts';
import type { MessageCodec } from '../../src/base/rpc/method.ts';
import { decodeFrame, encodeFrame } from '../../src/base/rpc/multiplex/frames.ts';
import { introduceMethod } from '../../src/core/quorum/bootstrap/introduce-codec.ts';
import { exchangeMethod } from '../../src/core/quorum/peers/peer-frames.ts';
import { replicateMethod } from '../../src/core/replication/replicate-codec.ts';
import { loadProto } from './load-proto.ts';

/** A message with a generated codec, and its definition for protobufjs. */
interface HotMessage {
  readonly type: protobuf.Type;
  readonly codec: MessageCodec<unknown>;
}

export const written = (type: protobuf.Type, fields: object): Uint8Array =>
  new Uint8Array(type.encode(type.fromObject(fields)).finish());

function messagesOf(file: string, codecs: Record<string, MessageCodec<unknown>>) {
  const root = loadProto(`varve/${file}.proto`);
  return Object.entries(codecs).map(([name, codec]): [string, HotMessage] => [
    name,
    { type: root.lookupType(name), codec },
  ]);
}

const envelope = loadProto('varve/internal/v1/raft.proto').lookupType('ExchangeRequest');

/** A frame between nodes, without its envelope. */
const frameCodec: MessageCodec<never> = {
  encode: (frame) => envelope.toObject(envelope.decode(exchangeMethod.request.encode(frame))).frame,
  decode: (frame) =>
    exchangeMethod.request.decode(written(envelope, { checksum: crc32c(frame), frame })),
};

export const hotMessages: Readonly<Record<string, HotMessage>> = Object.fromEntries([
  ...messagesOf('v1/log', {
    ProduceRequest: produceMethod.request,
    ProduceResponse: produceMethod.response,
    FetchRequest: fetchMethod.request,
    FetchResponse: fetchMethod.response,
  }),
  ...messagesOf('v1/key', {
    AppendRequest: keyMethods.append.request,
    AppendResponse: keyMethods.append.response,
    ReadKeyRequest: keyMethods.readKey.request,
    ReadKeyResponse: keyMethods.readKey.response,
  }),
  ...messagesOf('v1/queue', { WorkRequest: workMethod.request, WorkResponse: workMethod.response }),
  ...messagesOf('v1/schedule', { ScheduleRequest: scheduleMethod.request }),
  ...messagesOf('records/v1/records', {
    SendRequest: recordMethods.send.request,
    SendResponse: recordMethods.send.response,
    ReadResponse: recordMethods.read.response,
    ConsumeResponse: recordMethods.consume.response,
    TakeResponse: recordMethods.take.response,
  }),
  ...messagesOf('internal/v1/multiplex', {
    CarrierFrame: { encode: encodeFrame, decode: decodeFrame },
  }),
  ...messagesOf('internal/v1/replication', {
    ReplicateRequest: replicateMethod.request,
    ReplicateResponse: replicateMethod.response,
  }),
  ...messagesOf('internal/v1/raft', {
    Frame: frameCodec,
    ExchangeResponse: exchangeMethod.response,
    IntroduceRequest: introduceMethod.request,
    IntroduceResponse: introduceMethod.response,
  }),
]);
