import { reasonOf, STATUS_CHARACTERS } from '../error-message.ts';
import { bytes, int32, int64, MessageTable, text } from '../protobuf/message-table.ts';
import {
  integerFieldSize,
  messageFieldSize,
  ProtobufReader,
  ProtobufWriter,
} from '../protobuf/protobuf.ts';
import { RpcCode, type RpcStatus } from '../transport.ts';

/**
 * For a stream, a client sends `open`, messages and `end`. Either side may send `close`, and
 * nothing after it.
 *
 * For a call, a client sends `open` with the request, and `close` if it gives up. The server sends
 * one frame: a message with the response, `close` with an error, or `end` if it does not begin the
 * call. Both sides may send several frames of calls as one `batch`, whose message has each behind
 * its length.
 */
export const FrameKind = { message: 0, open: 1, end: 2, close: 3, batch: 4 } as const;

/**
 * The id of no call. With `open` a server says that it takes calls. With `end` it says that it has
 * answered all that it has begun, and begins no more.
 */
export const WHOLE_STREAM = 0;

/** One message of a carrier. */
export interface Frame {
  /** Names a stream or a call. The client never uses it again on this carrier. */
  readonly id: number;
  readonly message: Uint8Array;
  readonly kind: number;
  /** Set in an `open` frame. */
  readonly path: string;
  readonly onBehalfOf: string;
  /** Set in the `open` frame of a call. */
  readonly timeoutMs: number;
  /** The status in a `close` frame. */
  readonly code: number;
  readonly errorCode: number;
  readonly reason: string;
  readonly detail: string;
}

/** The most bytes that a frame adds to a message. */
export const FRAME_HEAD_BYTES = 16;
const MAX_TEXT_BYTES = 1024 * 1024;

const table = new MessageTable<Frame>({
  id: int64(1),
  message: bytes(2),
  kind: int32(3),
  path: text(4, MAX_TEXT_BYTES, 'the path'),
  onBehalfOf: text(5, MAX_TEXT_BYTES, 'the caller'),
  code: int32(6),
  errorCode: int32(7),
  detail: text(8, MAX_TEXT_BYTES, 'the status'),
  timeoutMs: int64(9),
  reason: text(10, MAX_TEXT_BYTES, 'the reason'),
});

/** @throws CorruptError */
export const decodeFrame = (frame: Uint8Array): Frame => table.read(new ProtobufReader(frame));

const EMPTY = decodeFrame(new Uint8Array(0));

export const encodeFrame = (frame: Partial<Frame>): Uint8Array =>
  table.encode({ ...EMPTY, ...frame });

export const closeFrame = (
  id: number,
  { code, errorCode = 0, reason = '', message }: RpcStatus,
): Uint8Array =>
  // A frame that the peer refuses would end all streams.
  encodeFrame({
    id,
    kind: FrameKind.close,
    code,
    errorCode,
    reason,
    detail: message.slice(0, STATUS_CHARACTERS),
  });

export const statusIn = ({ code, errorCode, reason, detail: message }: Frame): RpcStatus => ({
  code: code as RpcCode,
  message,
  ...(errorCode === 0 ? {} : { errorCode }),
  ...reasonOf(reason),
});

/** Whatever has ended the carrier is not the fault of one stream or call, so each may try again. */
export const asOutage = ({ errorCode: _, ...status }: RpcStatus): RpcStatus => ({
  ...status,
  code: RpcCode.UNAVAILABLE,
});

/** What precedes a message of this size in its frame, so that the message needs no copy. */
export function headOf(id: number, messageBytes: number): Uint8Array {
  const size = integerFieldSize(id) + messageFieldSize(messageBytes) - messageBytes;
  const writer = new ProtobufWriter(size);
  writer.integerField(1, id);
  writer.startBytes(2, messageBytes);
  return writer.finish();
}
