import { bytes, int32, int64, MessageTable, text } from '../protobuf/message-table.ts';
import {
  integerFieldSize,
  messageFieldSize,
  ProtobufReader,
  ProtobufWriter,
} from '../protobuf/protobuf.ts';

/** A client sends `open`, messages and `end`. Either side may send `close`, and nothing after it. */
export const FrameKind = { message: 0, open: 1, end: 2, close: 3 } as const;

/** One message of a carrier. */
export interface Frame {
  /** Names a stream. The client never uses it again on this carrier. */
  readonly id: number;
  readonly message: Uint8Array;
  readonly kind: number;
  /** Of `open`. */
  readonly path: string;
  readonly onBehalfOf: string;
  /** Of `close`: its status. */
  readonly code: number;
  readonly errorCode: number;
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
});

/** @throws CorruptError */
export const decodeFrame = (frame: Uint8Array): Frame => table.read(new ProtobufReader(frame));

const EMPTY = decodeFrame(new Uint8Array(0));

export const encodeFrame = (frame: Partial<Frame>): Uint8Array =>
  table.encode({ ...EMPTY, ...frame });

/** What precedes a message of this size in its frame, so that the message needs no copy. */
export function headOf(id: number, messageBytes: number): Uint8Array {
  const size = integerFieldSize(id) + messageFieldSize(messageBytes) - messageBytes;
  const writer = new ProtobufWriter(size);
  writer.integerField(1, id);
  writer.startBytes(2, messageBytes);
  return writer.finish();
}
