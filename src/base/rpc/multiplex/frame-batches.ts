import { ByteReader, CorruptError } from '../../codec/reader.ts';
import { ByteWriter } from '../../codec/writer.ts';
import { decodeFrame, encodeFrame, type Frame, FrameKind } from './frames.ts';

const MAX_FRAMES = 64;
/** A batch stays below the lowest `grpc.message.max.bytes`. A larger frame travels alone. */
const MAX_BYTES = 32 * 1024;

/**
 * Sends the frames that one event causes as one message, in their order. It waits for no timer, and
 * each call still gets its response as soon as that is ready.
 */
export class FrameBatcher {
  readonly #send: (message: Uint8Array) => void;
  #frames: Uint8Array[] = [];
  #bytes = 0;

  constructor(send: (message: Uint8Array) => void) {
    this.#send = send;
  }

  add(frame: Uint8Array): void {
    if (this.#frames.length === MAX_FRAMES || this.#bytes + frame.length > MAX_BYTES) this.flush();
    this.#bytes += frame.length;
    if (this.#frames.push(frame) === 1) void Promise.resolve().then(() => this.flush());
  }

  flush(): void {
    const [frames, bytes] = [this.#frames, this.#bytes];
    [this.#frames, this.#bytes] = [[], 0];
    if (frames.length > 0) this.#send(frames.length === 1 ? frames[0]! : batchOf(frames, bytes));
  }
}

function batchOf(frames: readonly Uint8Array[], bytes: number): Uint8Array {
  const writer = new ByteWriter(bytes + 3 * frames.length);
  for (const frame of frames) {
    writer.uvarint(frame.length);
    writer.bytes(frame);
  }
  return encodeFrame({ kind: FrameKind.batch, message: writer.memory.subarray(0, writer.length) });
}

/** The frames of one message. Throws `CorruptError`. */
export function decodeFrames(message: Uint8Array): Frame[] {
  const outer = decodeFrame(message);
  if (outer.kind !== FrameKind.batch) return [outer];
  const frames = [];
  for (const reader = new ByteReader(outer.message); reader.remaining > 0;) {
    if (frames.length === MAX_FRAMES)
      throw new CorruptError(`a batch has more than ${MAX_FRAMES} frames`);
    frames.push(decodeFrame(reader.view(reader.uvarint())));
  }
  return frames;
}
