import type { Socket } from 'node:net';
import { CorruptError } from '../../../base/codec/reader.ts';

const SIZE_BYTES = 4;
/** Above Kafka's default limit for a request, which bounds the size of a batch. */
export const MAX_FRAME_BYTES: number = 128 * 1024 * 1024;

/**
 * The frames of a socket, without their sizes. It reads only while a frame is asked for.
 *
 * @param onBytes is called whenever bytes arrive
 */
export async function* framesOf(socket: Socket, onBytes: () => void): AsyncGenerator<Uint8Array> {
  const size = Buffer.alloc(SIZE_BYTES);
  let [target, filled] = [size, 0];
  for await (const chunk of socket as AsyncIterable<Buffer>) {
    onBytes();
    for (let at = 0; at < chunk.length;) {
      const copied = chunk.copy(target, filled, at);
      [at, filled] = [at + copied, filled + copied];
      if (filled < target.length) break;
      if (target !== size) yield new Uint8Array(target.buffer, 0, target.length);
      [target, filled] = [target === size ? frameFor(size.readInt32BE()) : size, 0];
    }
  }
}

function frameFor(bytes: number): Buffer<ArrayBuffer> {
  if (bytes >= SIZE_BYTES && bytes <= MAX_FRAME_BYTES) return Buffer.allocUnsafeSlow(bytes);
  throw new CorruptError(`a response claims ${bytes} bytes, and the limit is ${MAX_FRAME_BYTES}`);
}
