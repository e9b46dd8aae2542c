import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { CorruptError } from '../../../../src/base/codec/reader.ts';
import { brokerEpoch, leaderEpoch, nodeId, offset } from '../../../../src/base/model/ids.ts';
import { replicateMethod } from '../../../../src/core/replication/replicate-codec.ts';
import { loadProto } from '../../../support/load-proto.ts';

/** By hand on one side, protobufjs with the published description on the other. */
const root = loadProto('varve/internal/v1/replication.proto');
const { request, response } = replicateMethod;

const int32 = fc.nat({ max: 2 ** 31 - 2 });
const count = fc.oneof(int32, fc.maxSafeInteger().map(Math.abs), fc.constantFrom(0, 127, 2 ** 32));
const epoch = int32.map((value) => leaderEpoch(value - 1));
const bytes = (length: number) => fc.uint8Array({ minLength: length, maxLength: length });
const offsets = {
  hasMarker: fc.boolean(),
  flushedOffset: count.map(offset),
  logStartOffset: count.map(offset),
};

const subscriber = fc.record({
  protocolVersion: int32,
  clusterId: fc.string(),
  nodeId: int32.map(nodeId),
  brokerEpoch: count.map(brokerEpoch),
  leaderId: int32.map(nodeId),
  servesReaders: fc.boolean(),
  incarnationId: fc.string(),
  leaderIncarnationId: fc.string(),
});
const position = fc.record({
  session: int32,
  topicId: bytes(16),
  partition: int32,
  leaderEpoch: int32.map(leaderEpoch),
  nextOffset: count.map(offset),
  lastEpoch: epoch,
  predatesUnclean: fc.boolean(),
  ...offsets,
});
const progress = fc.record({ session: int32, ...offsets, ended: fc.boolean() });
const round = fc.option(fc.integer({ min: 1 }), { nil: undefined });
const requests = fc.record({
  subscriber: fc.option(subscriber, { nil: undefined }),
  creditBytes: count,
  positions: fc.array(position, { maxLength: 4 }),
  progress: fc.array(progress, { maxLength: 4 }),
  round,
});
const push = fc.record({
  session: int32,
  highWatermark: count.map(offset),
  logStartOffset: count.map(offset),
  records: fc.array(bytes(9), { maxLength: 1 }),
  errorCode: int32,
  divergence: fc.option(fc.record({ epoch, endOffset: count.map(offset) }), { nil: undefined }),
  hasClaimedTimes: fc.boolean(),
  markerOffset: count.map(offset),
  retryHorizon: count,
  harmlessCount: count,
  tombstonesFrom: fc.option(count, { nil: undefined }),
});
const responses = fc.record({ pushes: fc.array(push, { maxLength: 4 }), round });

/** What protobufjs makes of it and writes again. */
function rewritten(name: string, encoded: Uint8Array): Uint8Array {
  const type = root.lookupType(`varve.internal.v1.${name}`);
  return new Uint8Array(type.encode(type.decode(encoded)).finish());
}

test('requests mean the same to protobufjs', async () => {
  await fc.assert(
    fc.property(requests, (message) => {
      const encoded = request.encode(message);
      expect(request.decode(encoded)).toEqual(message);
      expect(request.decode(rewritten('ReplicateRequest', encoded))).toEqual(message);
    }),
  );
});

test('answers mean the same to protobufjs, in one piece or several', async () => {
  await fc.assert(
    fc.property(responses, (message) => {
      const encoded = response.encode(message);
      expect(response.decode(encoded)).toEqual(message);
      expect(response.decode(rewritten('ReplicateResponse', encoded))).toEqual(message);
      expect(Buffer.concat(response.encodePieces!(message))).toEqual(Buffer.from(encoded));
    }),
  );
});

test('damaged messages are refused by name, or mean something else', async () => {
  await fc.assert(
    fc.property(requests, fc.nat(), fc.nat({ max: 255 }), (message, at, value) => {
      const damaged = request.encode(message);
      if (damaged.length > 0) damaged[at % damaged.length] = value;
      try {
        request.decode(damaged);
      } catch (error) {
        expect(error).toBeInstanceOf(CorruptError);
      }
    }),
  );
});

test('a topic id has 16 bytes, and credit is never taken back', () => {
  const type = root.lookupType('varve.internal.v1.ReplicateRequest');
  const encode = (fields: object) => type.encode(type.fromObject(fields)).finish();
  expect(() => request.decode(encode({ positions: [{ topicId: new Uint8Array(15) }] }))).toThrow(
    'a topic id has 16 bytes, not 15',
  );
  expect(() => request.decode(encode({ creditBytes: -1 }))).toThrow('credit of -1 bytes');
});
