import { crc32c } from '../../../base/codec/crc32c.ts';
import { CorruptError, corruptIfBroken } from '../../../base/codec/reader.ts';
import { AssertionError } from '../../../base/model/assert.ts';
import type { MessageCodec, Method } from '../../../base/rpc/method.ts';
import { generatedCodec } from '../../../base/rpc/protobuf/generated-codec.ts';
import { ProtobufReader } from '../../../base/rpc/protobuf/protobuf.ts';
import type { RaftMessage } from '../../raft/messages.ts';
import {
  type ExchangeResponse,
  exchangeRequestMessage,
  exchangeResponseMessage,
  type Frame,
  frameMessage,
  type Hello,
} from '../generated/raft.codec.ts';
import { fromRaftFields, toRaftFields } from './raft-message-codec.ts';

// `proto/varve/internal/v1/raft.proto` documents these messages.
export type { ExchangeResponse, Hello, LogEnd, NodeSetting } from '../generated/raft.codec.ts';

/** The version of the peer protocol that this node speaks (`Hello.protocol_version`). */
export const PROTOCOL_VERSION = 1;

/** The largest message between peers: the largest entry with its envelope. */
export const PEER_MESSAGE_BYTES_MAX: number = 40 * 1024 * 1024;

/**
 * How much memory a decoded frame may take. Entries of a few bytes each need the most: a leader
 * counts each at 24 bytes or more (`entryBytes`) and sends up to a MiB of them, so up to 43,690
 * entries, which take 208 bytes each.
 */
const frameHeapBytes = (length: number): number =>
  Math.min(128 * length, 12 * 1024 * 1024 + 3 * length);

/** A frame from the node that opened the stream. */
export type PeerFrame =
  | { readonly kind: 'hello'; readonly hello: Hello }
  | { readonly kind: 'ping' }
  | { readonly kind: 'raft'; readonly message: RaftMessage }
  /** A frame of a later version, which this node may ignore. */
  | { readonly kind: 'unknown' };

/**
 * Why a node refuses a stream. The numbers are those of the proto. One that this version does not
 * know is a refusal, too.
 */
export const Refusal = {
  NONE: 0,
  NOT_READY: 1,
  OTHER_CLUSTER: 2,
  NOT_ME: 3,
  ID_IN_USE: 4,
  UNSUPPORTED_VERSION: 5,
  COPY_IN_USE: 6,
  OLDER_COPY: 7,
  SUPERSEDED: 8,
  OTHER_HISTORY: 9,
} as const;

const envelopeCodec = generatedCodec(exchangeRequestMessage, {
  heapBytes: () => 1024,
});

const { encode: encodeFrame } = generatedCodec(frameMessage);

const frameCodec: MessageCodec<PeerFrame> = {
  encode(content) {
    const frame = encodeFrame(toFrame(content));
    return envelopeCodec.encode({ checksum: crc32c(frame), frame });
  },

  decode(encoded) {
    const envelope = envelopeCodec.decode(encoded);
    // The checksum of an empty frame is 0, which looks like a missing one.
    if (envelope.frame.length === 0) throw new CorruptError('a frame is empty');
    if (crc32c(envelope.frame) !== envelope.checksum) {
      throw new CorruptError('the checksum of a frame is wrong');
    }
    const reader = new ProtobufReader(envelope.frame, frameHeapBytes(encoded.length));
    return corruptIfBroken(() => fromFrame(frameMessage.read(reader)));
  },
};

function toFrame(content: PeerFrame): Frame {
  switch (content.kind) {
    case 'hello':
      return { hello: content.hello };
    case 'ping':
      return { ping: {} };
    case 'raft':
      return toRaftFields(content.message);
    case 'unknown':
      throw new AssertionError('only frames of this version are sent');
  }
}

function fromFrame(frame: Frame): PeerFrame {
  const contents = Object.values(frame).filter((value) => value !== undefined);
  if (contents.length > 1) throw new CorruptError('a frame holds one thing');
  if (frame.hello !== undefined) return { kind: 'hello', hello: frame.hello };
  if (frame.ping !== undefined) return { kind: 'ping' };
  const message = fromRaftFields(frame);
  return message === undefined ? { kind: 'unknown' } : { kind: 'raft', message };
}

/** The stream of `varve.internal.v1.RaftService`. */
export const exchangeMethod: Method<PeerFrame, ExchangeResponse> = {
  path: '/varve.internal.v1.RaftService/Exchange',
  request: frameCodec,
  response: generatedCodec(exchangeResponseMessage, {
    heapBytes: frameHeapBytes,
  }),
};
