import type { Writable } from 'node:stream';

type Done = (error?: Error | null) => void;

interface Chunk {
  readonly chunk: Buffer | string;
  readonly encoding: BufferEncoding;
}

/**
 * Makes a socket or an HTTP/2 stream hand down a large write in slices, each when the one before it
 * has left. Those who write to it notice nothing.
 *
 * @param allow gives the most bytes that may be handed down at once, of so many that wait
 */
export function sliceWrites(stream: Writable, allow: (bytes: number) => number): void {
  const { _write: write, _writev: writeMany } = stream;
  const writeSlices = (rest: Buffer[], bytes: number, done: Done): void => {
    const sliceBytes = Math.min(bytes, allow(bytes));
    const slice = take(rest, sliceBytes).map((chunk) => ({ chunk, encoding: BYTES }));
    writeMany!.call(stream, slice, (error) => {
      if (error || sliceBytes === bytes || stream.destroyed)
        done(error ?? cutShort(bytes - sliceBytes));
      else writeSlices(rest, bytes - sliceBytes, done);
    });
  };
  stream._write = (chunk: Chunk['chunk'], encoding, done): void => {
    if (chunk.length <= allow(chunk.length)) write.call(stream, chunk, encoding, done);
    else stream._writev!([{ chunk, encoding }], done);
  };
  stream._writev = (chunks: Chunk[], done): void => {
    const length = lengthOf(chunks.map(({ chunk }) => chunk));
    if (length <= allow(length)) return void writeMany!.call(stream, chunks, done);
    const buffers = chunks.map(({ chunk, encoding }) =>
      typeof chunk === 'string' ? Buffer.from(chunk, encoding) : chunk,
    );
    writeSlices(buffers, lengthOf(buffers), done);
  };
}

/** What Node's streams call the encoding of a chunk that is no string. */
const BYTES = 'buffer' as BufferEncoding;

const lengthOf = (chunks: readonly { readonly length: number }[]): number =>
  chunks.reduce((sum, { length }) => sum + length, 0);

const cutShort = (unsentBytes: number): Error | null =>
  unsentBytes > 0 ? new Error('the connection has closed during a write') : null;

/** Removes the first `bytes` from the buffers, without copying them. */
function take(buffers: Buffer[], bytes: number): Buffer[] {
  let count = 0;
  let left = bytes;
  while (count < buffers.length && buffers[count]!.length <= left) left -= buffers[count++]!.length;
  const taken = buffers.splice(0, count);
  if (left === 0) return taken;
  taken.push(buffers[0]!.subarray(0, left));
  buffers[0] = buffers[0]!.subarray(left);
  return taken;
}
