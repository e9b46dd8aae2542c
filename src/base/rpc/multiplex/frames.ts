import { reasonOf, STATUS_CHARACTERS } from '../error-message.ts';
import {
  carrierFrameMessage,
  type CarrierFrame as Frame,
  FrameKind,
  ID_TAG,
  MESSAGE_TAG,
} from '../generated/varve/internal/v1/multiplex.codec.ts';
import { integerSize, presentIntegerSize } from '../protobuf/field-sizes.ts';
import { generatedCodec } from '../protobuf/generated-codec.ts';
import { ProtobufWriter } from '../protobuf/protobuf-writer.ts';
import { RpcCode, type RpcStatus } from '../transport.ts';

// `proto/varve/internal/v1/multiplex.proto` documents the frames, and the order in which they come.
export { type Frame, FrameKind };

/**
 * The id of no call. With `open` a server says that it takes calls. With `end` it says that it has
 * answered all that it has begun, and begins no more.
 */
export const WHOLE_STREAM = 0;

/** The most bytes that a frame adds to a message. */
export const FRAME_HEAD_BYTES = 16;

const codec = generatedCodec(carrierFrameMessage);

/** @throws CorruptError */
export const decodeFrame: (frame: Uint8Array) => Frame = codec.decode;

const EMPTY = decodeFrame(new Uint8Array(0));

export const encodeFrame = (frame: Partial<Frame>): Uint8Array =>
  codec.encode({ ...EMPTY, ...frame });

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
  const writer = new ProtobufWriter(integerSize(id) + presentIntegerSize(messageBytes));
  writer.integer(ID_TAG, id);
  writer.presentInteger(MESSAGE_TAG, messageBytes);
  return writer.finish();
}
