import { totalLength } from '../codec/pieces.ts';
import { ByteReader, CorruptError, corruptIfBroken } from '../codec/reader.ts';
import type { Arrivals } from '../log/arrivals.ts';
import { decodeArrivals, encodeArrivals } from '../log/format/arrival-times.ts';
import { brokerEpoch, leaderEpoch, nodeId, offset } from '../model/ids.ts';
import type { MessageCodec, Method } from '../rpc/method.ts';
import {
  boolFieldSize,
  bytesFieldSize,
  bytesTag,
  integerFieldSize,
  integerTag,
  isShared,
  messageFieldSize,
  ProtobufReader,
  ProtobufWriter,
  presentIntegerFieldSize,
  requestHeapBytes,
  textFieldSize,
} from '../rpc/protobuf/protobuf.ts';
import type {
  Divergence,
  ReplicaPosition,
  ReplicaProgress,
  ReplicaPush,
  ReplicateRequest,
  ReplicateResponse,
  Subscriber,
} from './replicate-messages.ts';

/**
 * Hand-written codecs of `proto/varve/internal/v1/replication.proto`. A first pass computes the
 * exact size, and a second writes into one allocation. Records are copied neither into a message
 * nor out of it.
 *
 * Hot path: it allocates only the messages and arrays of sizes.
 */

const NO_BYTES: Uint8Array = new Uint8Array(0);
const TOPIC_ID_BYTES = 16;

const replicateRequestCodec: MessageCodec<ReplicateRequest> = {
  encode(message) {
    const { subscriber, creditBytes, positions, progress, round = 0 } = message;
    const subscriberBytes = subscriber === undefined ? 0 : subscriberSize(subscriber);
    let size = integerFieldSize(creditBytes) + integerFieldSize(round);
    if (subscriber !== undefined) size += messageFieldSize(subscriberBytes);
    for (const position of positions) size += messageFieldSize(positionSize(position));
    for (const each of progress) size += messageFieldSize(progressSize(each));
    const writer = new ProtobufWriter(size);
    if (subscriber !== undefined) {
      writer.startBytes(1, subscriberBytes);
      writeSubscriber(writer, subscriber);
    }
    writer.integerField(2, creditBytes);
    for (const position of positions) {
      writer.startBytes(3, positionSize(position));
      writePosition(writer, position);
    }
    for (const each of progress) {
      writer.startBytes(4, progressSize(each));
      writer.integerField(1, each.session);
      writer.integerField(2, each.flushedOffset);
      writer.integerField(3, each.logStartOffset);
      writer.boolField(4, each.ended);
      writer.boolField(5, each.hasMarker);
    }
    writer.integerField(5, round);
    return writer.finish();
  },

  decode: (bytes) =>
    corruptIfBroken(() => {
      const reader = new ProtobufReader(bytes, requestHeapBytes(bytes.length));
      let subscriber: Subscriber | undefined;
      let creditBytes = 0;
      let round = 0;
      const positions: ReplicaPosition[] = [];
      const progress: ReplicaProgress[] = [];
      while (reader.hasMore) {
        const tag = reader.tag();
        if (tag === bytesTag(1)) subscriber = readSubscriber(reader);
        else if (tag === integerTag(2)) creditBytes = reader.int64();
        else if (tag === bytesTag(3)) positions.push(readPosition(reader));
        else if (tag === bytesTag(4)) progress.push(readProgress(reader));
        else if (tag === integerTag(5)) round = reader.int64();
        else reader.skip(tag);
      }
      if (creditBytes < 0) throw new CorruptError(`credit of ${creditBytes} bytes is granted`);
      return { subscriber, creditBytes, positions, progress, ...(round !== 0 && { round }) };
    }),
};

const replicateResponseCodec: MessageCodec<ReplicateResponse> = {
  encode: (message) => writeResponse(message, () => false).finish(),

  encodePieces: (message) => writeResponse(message, isShared).finishPieces(),

  decode: (bytes) =>
    corruptIfBroken(() => {
      const reader = new ProtobufReader(bytes);
      const pushes: ReplicaPush[] = [];
      let round = 0;
      while (reader.hasMore) {
        const tag = reader.tag();
        if (tag === bytesTag(1)) pushes.push(readPush(reader));
        else if (tag === integerTag(2)) round = reader.int64();
        else reader.skip(tag);
      }
      return round === 0 ? { pushes } : { pushes, round };
    }),
};

/** The stream of `varve.internal.v1.ReplicationService`. */
export const replicateMethod: Method<ReplicateRequest, ReplicateResponse> = {
  path: '/varve.internal.v1.ReplicationService/Replicate',
  request: replicateRequestCodec,
  response: replicateResponseCodec,
};

const subscriberSize = (subscriber: Subscriber): number =>
  integerFieldSize(subscriber.protocolVersion) +
  textFieldSize(subscriber.clusterId) +
  integerFieldSize(subscriber.nodeId) +
  integerFieldSize(subscriber.brokerEpoch) +
  integerFieldSize(subscriber.leaderId) +
  boolFieldSize(subscriber.servesReaders) +
  textFieldSize(subscriber.incarnationId) +
  textFieldSize(subscriber.leaderIncarnationId);

function writeSubscriber(writer: ProtobufWriter, subscriber: Subscriber): void {
  writer.integerField(1, subscriber.protocolVersion);
  writer.textField(2, subscriber.clusterId);
  writer.integerField(3, subscriber.nodeId);
  writer.integerField(4, subscriber.brokerEpoch);
  writer.integerField(5, subscriber.leaderId);
  writer.boolField(6, subscriber.servesReaders);
  writer.textField(7, subscriber.incarnationId);
  writer.textField(8, subscriber.leaderIncarnationId);
}

function readSubscriber(reader: ProtobufReader): Subscriber {
  let protocolVersion = 0;
  let clusterId = '';
  let node = 0;
  let epoch = 0;
  let leader = 0;
  let servesReaders = false;
  let incarnationId = '';
  let leaderIncarnationId = '';
  const outer = reader.enter();
  while (reader.hasMore) {
    const tag = reader.tag();
    if (tag === integerTag(1)) protocolVersion = reader.int32();
    else if (tag === bytesTag(2)) clusterId = reader.text();
    else if (tag === integerTag(3)) node = reader.int32();
    else if (tag === integerTag(4)) epoch = reader.int64();
    else if (tag === integerTag(5)) leader = reader.int32();
    else if (tag === integerTag(6)) servesReaders = reader.bool();
    else if (tag === bytesTag(7)) incarnationId = reader.text();
    else if (tag === bytesTag(8)) leaderIncarnationId = reader.text();
    else reader.skip(tag);
  }
  reader.leave(outer);
  return {
    protocolVersion,
    clusterId,
    nodeId: nodeId(node),
    brokerEpoch: brokerEpoch(epoch),
    leaderId: nodeId(leader),
    servesReaders,
    incarnationId,
    leaderIncarnationId,
  };
}

const positionSize = (position: ReplicaPosition): number =>
  integerFieldSize(position.session) +
  bytesFieldSize(position.topicId.length) +
  integerFieldSize(position.partition) +
  integerFieldSize(position.leaderEpoch) +
  integerFieldSize(position.nextOffset) +
  integerFieldSize(position.lastEpoch + 1) +
  integerFieldSize(position.flushedOffset) +
  integerFieldSize(position.logStartOffset) +
  boolFieldSize(position.hasMarker) +
  boolFieldSize(position.predatesUnclean);

function writePosition(writer: ProtobufWriter, position: ReplicaPosition): void {
  writer.integerField(1, position.session);
  writer.bytesField(2, position.topicId);
  writer.integerField(3, position.partition);
  writer.integerField(4, position.leaderEpoch);
  writer.integerField(5, position.nextOffset);
  writer.integerField(6, position.lastEpoch + 1);
  writer.integerField(7, position.flushedOffset);
  writer.integerField(8, position.logStartOffset);
  writer.boolField(9, position.hasMarker);
  writer.boolField(10, position.predatesUnclean);
}

function readPosition(reader: ProtobufReader): ReplicaPosition {
  let session = 0;
  let topicId = NO_BYTES;
  let partition = 0;
  let epoch = 0;
  let nextOffset = 0;
  let lastEpochPlusOne = 0;
  let flushedOffset = 0;
  let logStartOffset = 0;
  let hasMarker = false;
  let predatesUnclean = false;
  const outer = reader.enter();
  while (reader.hasMore) {
    const tag = reader.tag();
    if (tag === integerTag(1)) session = reader.int32();
    else if (tag === bytesTag(2)) topicId = reader.bytes();
    else if (tag === integerTag(3)) partition = reader.int32();
    else if (tag === integerTag(4)) epoch = reader.int32();
    else if (tag === integerTag(5)) nextOffset = reader.int64();
    else if (tag === integerTag(6)) lastEpochPlusOne = reader.int32();
    else if (tag === integerTag(7)) flushedOffset = reader.int64();
    else if (tag === integerTag(8)) logStartOffset = reader.int64();
    else if (tag === integerTag(9)) hasMarker = reader.bool();
    else if (tag === integerTag(10)) predatesUnclean = reader.bool();
    else reader.skip(tag);
  }
  reader.leave(outer);
  if (topicId.length !== TOPIC_ID_BYTES) {
    throw new CorruptError(`a topic id has ${TOPIC_ID_BYTES} bytes, not ${topicId.length}`);
  }
  return {
    session,
    topicId,
    partition,
    leaderEpoch: leaderEpoch(epoch),
    nextOffset: offset(nextOffset),
    lastEpoch: leaderEpoch(lastEpochPlusOne - 1),
    flushedOffset: offset(flushedOffset),
    logStartOffset: offset(logStartOffset),
    hasMarker,
    predatesUnclean,
  };
}

const progressSize = (progress: ReplicaProgress): number =>
  integerFieldSize(progress.session) +
  integerFieldSize(progress.flushedOffset) +
  integerFieldSize(progress.logStartOffset) +
  boolFieldSize(progress.ended) +
  boolFieldSize(progress.hasMarker);

function readProgress(reader: ProtobufReader): ReplicaProgress {
  let session = 0;
  let flushedOffset = 0;
  let logStartOffset = 0;
  let ended = false;
  let hasMarker = false;
  const outer = reader.enter();
  while (reader.hasMore) {
    const tag = reader.tag();
    if (tag === integerTag(1)) session = reader.int32();
    else if (tag === integerTag(2)) flushedOffset = reader.int64();
    else if (tag === integerTag(3)) logStartOffset = reader.int64();
    else if (tag === integerTag(4)) ended = reader.bool();
    else if (tag === integerTag(5)) hasMarker = reader.bool();
    else reader.skip(tag);
  }
  reader.leave(outer);
  return {
    session,
    ended,
    hasMarker,
    flushedOffset: offset(flushedOffset),
    logStartOffset: offset(logStartOffset),
  };
}

function writeResponse(
  message: ReplicateResponse,
  shares: (piece: Uint8Array) => boolean,
): ProtobufWriter {
  const { round = 0 } = message;
  const sizes: number[] = [];
  let size = integerFieldSize(round);
  for (const push of message.pushes) {
    const pushBytes = pushSize(push);
    sizes.push(pushBytes);
    size += messageFieldSize(pushBytes);
    for (const piece of push.records) if (shares(piece)) size -= piece.length;
  }
  const writer = new ProtobufWriter(size);
  for (let i = 0; i < sizes.length; i++) {
    const push = message.pushes[i]!;
    writer.startBytes(1, sizes[i]!);
    writer.integerField(1, push.session);
    writer.integerField(2, push.highWatermark);
    writer.integerField(3, push.logStartOffset);
    const recordBytes = totalLength(push.records);
    if (recordBytes > 0) writer.startBytes(4, recordBytes);
    for (const piece of push.records) {
      if (shares(piece)) writer.share(piece);
      else writer.append(piece);
    }
    writer.integerField(5, push.errorCode);
    if (push.divergence !== undefined) {
      writer.startBytes(6, divergenceSize(push.divergence));
      writer.integerField(1, push.divergence.epoch + 1);
      writer.integerField(2, push.divergence.endOffset);
    }
    writer.boolField(7, push.hasClaimedTimes);
    writer.integerField(8, push.markerOffset);
    writer.integerField(9, push.retryHorizon);
    writer.integerField(10, push.harmlessCount);
    if (push.arrivals !== undefined) writer.bytesField(11, encodeArrivals(push.arrivals));
    writer.presentIntegerField(12, push.tombstonesFrom);
  }
  writer.integerField(2, round);
  return writer;
}

const pushSize = (push: ReplicaPush): number =>
  integerFieldSize(push.session) +
  integerFieldSize(push.highWatermark) +
  integerFieldSize(push.logStartOffset) +
  bytesFieldSize(totalLength(push.records)) +
  integerFieldSize(push.errorCode) +
  (push.divergence === undefined ? 0 : messageFieldSize(divergenceSize(push.divergence))) +
  boolFieldSize(push.hasClaimedTimes) +
  integerFieldSize(push.markerOffset) +
  integerFieldSize(push.retryHorizon) +
  integerFieldSize(push.harmlessCount) +
  (push.tombstonesFrom === undefined ? 0 : presentIntegerFieldSize(push.tombstonesFrom)) +
  (push.arrivals === undefined ? 0 : bytesFieldSize(encodeArrivals(push.arrivals).length));

const divergenceSize = (divergence: Divergence): number =>
  integerFieldSize(divergence.epoch + 1) + integerFieldSize(divergence.endOffset);

function readPush(reader: ProtobufReader): ReplicaPush {
  let session = 0;
  let highWatermark = 0;
  let logStartOffset = 0;
  let records = NO_BYTES;
  let errorCode = 0;
  let divergence: Divergence | undefined;
  let hasClaimedTimes = false;
  let markerOffset = 0;
  let retryHorizon = 0;
  let harmlessCount = 0;
  let arrivals: Arrivals | undefined;
  let tombstonesFrom: number | undefined;
  const outer = reader.enter();
  while (reader.hasMore) {
    const tag = reader.tag();
    if (tag === integerTag(1)) session = reader.int32();
    else if (tag === integerTag(2)) highWatermark = reader.int64();
    else if (tag === integerTag(3)) logStartOffset = reader.int64();
    else if (tag === bytesTag(4)) records = reader.bytes();
    else if (tag === integerTag(5)) errorCode = reader.int32();
    else if (tag === bytesTag(6)) divergence = readDivergence(reader);
    else if (tag === integerTag(7)) hasClaimedTimes = reader.bool();
    else if (tag === integerTag(8)) markerOffset = reader.int64();
    else if (tag === integerTag(9)) retryHorizon = reader.int64();
    else if (tag === integerTag(10)) harmlessCount = reader.int64();
    else if (tag === bytesTag(11)) arrivals = decodeArrivals(new ByteReader(reader.bytes()));
    else if (tag === integerTag(12)) tombstonesFrom = reader.int64();
    else reader.skip(tag);
  }
  reader.leave(outer);
  return {
    session,
    highWatermark: offset(highWatermark),
    logStartOffset: offset(logStartOffset),
    records: records.length === 0 ? [] : [records],
    errorCode,
    divergence,
    hasClaimedTimes,
    markerOffset: offset(markerOffset),
    retryHorizon,
    harmlessCount,
    arrivals,
    tombstonesFrom,
  };
}

function readDivergence(reader: ProtobufReader): Divergence {
  let epochPlusOne = 0;
  let endOffset = 0;
  const outer = reader.enter();
  while (reader.hasMore) {
    const tag = reader.tag();
    if (tag === integerTag(1)) epochPlusOne = reader.int32();
    else if (tag === integerTag(2)) endOffset = reader.int64();
    else reader.skip(tag);
  }
  reader.leave(outer);
  return { epoch: leaderEpoch(epochPlusOne - 1), endOffset: offset(endOffset) };
}
