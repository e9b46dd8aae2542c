import { CommandError, ExitCode } from '../exit-code.ts';

/**
 * Strips the byte order mark that Windows editors write: it is not part of the first line.
 *
 * @throws CommandError for the mark of UTF-16, which is not supported
 */
export async function* withoutMark(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  let first: Uint8Array | null = new Uint8Array(0);
  for await (const chunk of chunks) {
    if (first === null) {
      yield chunk;
      continue;
    }
    first = Buffer.concat([first, chunk]);
    // A short first line must not wait for the next one.
    const mayBeMark =
      first.length === 0 || [UTF_8, ...UTF_16].some((mark) => mark[0] === first![0]);
    if (mayBeMark && first.length < UTF_8.length) continue;
    yield textOf(first);
    first = null;
  }
  if (first !== null && first.length > 0) yield textOf(first);
}

const UTF_8 = [0xef, 0xbb, 0xbf] as const;
const UTF_16 = [
  [0xff, 0xfe],
  [0xfe, 0xff],
] as const;

function textOf(bytes: Uint8Array): Uint8Array {
  const hasMark = (mark: readonly number[]): boolean => mark.every((byte, i) => bytes[i] === byte);
  if (UTF_16.some(hasMark)) {
    const message = 'the input is UTF-16, give it as UTF-8: iconv -f UTF-16 -t UTF-8';
    throw new CommandError(ExitCode.failure, message);
  }
  return hasMark(UTF_8) ? bytes.subarray(UTF_8.length) : bytes;
}
