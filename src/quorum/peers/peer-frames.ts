import { crc32c } from '../../codec/crc32c.ts';
import { CorruptError, corruptIfBroken } from '../../codec/reader.ts';
import { AssertionError } from '../../model/assert.ts';
import { type LeaderEpoch, leaderEpoch } from '../../model/ids.ts';
import type { Member } from '../../raft/configuration.ts';
import type { RaftMessage } from '../../raft/messages.ts';
import type { MessageCodec, Method } from '../../rpc/method.ts';
import {
  bytes,
  int32,
  int64,
  MessageTable,
  message,
  optional,
  repeated,
  text,
} from '../../rpc/protobuf/message-table.ts';
import { ProtobufReader } from '../../rpc/protobuf/protobuf.ts';
import { memberTable } from '../member-tables.ts';
import type { EntryChecksum } from '../storage/entry-checksums.ts';
import {
  fromRaftFields,
  NO_RAFT_FIELDS,
  type RaftFields,
  raftFields,
  toRaftFields,
} from './raft-message-codec.ts';

/** The version of the peer protocol that this node speaks (`Hello.protocol_version`). */
export const PROTOCOL_VERSION = 1;

/** The largest message between peers: the largest entry with its envelope. */
export const PEER_MESSAGE_BYTES_MAX: number = 40 * 1024 * 1024;

/** Most bytes of a cluster id. */
export const MAX_CLUSTER_ID_BYTES = 255;
/** Most bytes of `host:port`. */
export const MAX_ADDRESS_BYTES = 300;
export const MAX_PROCESS_ID_BYTES = 255;
const MAX_SETTING_BYTES = 1_000;
const MAX_DETAIL_BYTES = 2_000;

/**
 * How much memory a decoded frame may take. Entries of a few bytes each need the most: a leader
 * counts each at 24 bytes or more (`entryBytes`) and sends up to a MiB of them, so up to 43,690
 * entries, which take 208 bytes each.
 */
const frameHeapBytes = (length: number): number =>
  Math.min(128 * length, 12 * 1024 * 1024 + 3 * length);

/** The first frame of a stream, which names the sender and the addressee. */
export interface Hello {
  readonly protocolVersion: number;
  readonly clusterId: string;
  readonly from: Member;
  readonly to: Member;
  /** Where the sender listens for its peers; empty if nowhere. */
  readonly address: string;
  /** A random id of the sender's process. */
  readonly processId: string;
  /** `undefined` if the node does not send it. */
  readonly log: LogEnd | undefined;
  /** The settings that should be the same on all nodes. */
  readonly settings: readonly NodeSetting[];
  /** The newest entries of its log. */
  readonly entries: readonly EntryChecksum[];
  /** The newest `metadata.version` that the sender knows; 0 up to 0.5.0. */
  readonly newestLevel: number;
}

export interface NodeSetting {
  readonly key: string;
  readonly value: string;
}

/** How far the log of a node reaches. */
export interface LogEnd {
  readonly epoch: LeaderEpoch;
  readonly lastIndex: number;
}

/** A frame from the node that opened the stream. */
export type PeerFrame =
  | { readonly kind: 'hello'; readonly hello: Hello }
  | { readonly kind: 'ping' }
  | { readonly kind: 'raft'; readonly message: RaftMessage }
  /** A frame of a later version, which this node may ignore. */
  | { readonly kind: 'unknown' };

/** Why a node refuses a stream. The numbers are those of the proto. */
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

/** The first response accepts or refuses the hello. */
export interface ExchangeResponse {
  /** A number that this version does not know is a refusal, too. */
  readonly refusal: number;
  readonly detail: string;
  /** The size of all requests on the stream so far. */
  readonly receivedBytes: number;
}

interface Envelope {
  readonly checksum: number;
  readonly frame: Uint8Array;
}

interface Frame extends RaftFields {
  readonly hello: Hello | undefined;
  readonly ping: object | undefined;
}

const helloTable = new MessageTable<Hello>({
  protocolVersion: int32(1),
  clusterId: text(2, MAX_CLUSTER_ID_BYTES, 'a cluster id'),
  from: message(3, memberTable),
  to: message(4, memberTable),
  address: text(5, MAX_ADDRESS_BYTES, 'an address'),
  processId: text(6, MAX_PROCESS_ID_BYTES, 'a process id'),
  log: optional(7, new MessageTable<LogEnd>({ epoch: int32(1, leaderEpoch), lastIndex: int64(2) })),
  settings: repeated(
    8,
    new MessageTable<NodeSetting>({
      key: text(1, MAX_SETTING_BYTES, 'the key of a setting'),
      value: text(2, MAX_SETTING_BYTES, 'the value of a setting'),
    }),
  ),
  entries: repeated(
    9,
    new MessageTable<EntryChecksum>({
      index: int64(1),
      epoch: int32(2, leaderEpoch),
      checksum: int64(3),
    }),
  ),
  newestLevel: int32(10),
});

const pingTable = new MessageTable<object>({});

/** One of these fields is set, or none if this version does not know the kind of the frame. */
const frameTable = new MessageTable<Frame>({
  hello: optional(1, helloTable),
  ping: optional(2, pingTable),
  ...raftFields,
});

const envelopeTable = new MessageTable<Envelope>({
  // An unsigned number, which has the same encoding as an int64.
  checksum: int64(1),
  frame: bytes(2),
});

const exchangeResponseTable = new MessageTable<ExchangeResponse>({
  refusal: int32(1),
  detail: text(2, MAX_DETAIL_BYTES, 'a detail'),
  receivedBytes: int64(3),
});

const NOTHING: Frame = { hello: undefined, ping: undefined, ...NO_RAFT_FIELDS };

const frameCodec: MessageCodec<PeerFrame> = {
  encode(content) {
    const frame = frameTable.encode(toFrame(content));
    return envelopeTable.encode({ checksum: crc32c(frame), frame });
  },

  decode(encoded) {
    const envelope = envelopeTable.read(new ProtobufReader(encoded, 1024));
    // The checksum of an empty frame is 0, which looks like a missing one.
    if (envelope.frame.length === 0) throw new CorruptError('a frame is empty');
    if (crc32c(envelope.frame) !== envelope.checksum) {
      throw new CorruptError('the checksum of a frame is wrong');
    }
    const reader = new ProtobufReader(envelope.frame, frameHeapBytes(encoded.length));
    return corruptIfBroken(() => fromFrame(frameTable.read(reader)));
  },
};

function toFrame(content: PeerFrame): Frame {
  switch (content.kind) {
    case 'hello':
      return { ...NOTHING, hello: content.hello };
    case 'ping':
      return { ...NOTHING, ping: {} };
    case 'raft':
      return { ...NOTHING, ...toRaftFields(content.message) };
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

const exchangeResponseCodec: MessageCodec<ExchangeResponse> = {
  encode: (response) => exchangeResponseTable.encode(response),
  decode: (encoded) =>
    exchangeResponseTable.read(new ProtobufReader(encoded, frameHeapBytes(encoded.length))),
};

/** The stream of `varve.internal.v1.RaftService`. */
export const exchangeMethod: Method<PeerFrame, ExchangeResponse> = {
  path: '/varve.internal.v1.RaftService/Exchange',
  request: frameCodec,
  response: exchangeResponseCodec,
};
