import { TextDecoder } from 'node:util';
import { getBOMEncoding } from '@exodus/bytes/encoding-lite.js';
import { CommandError, ExitCode } from '../exit-code.ts';

const UTF8_MARK_BYTES = 3;

/**
 * Input as UTF-8 without a byte order mark. Unlike a file for `fileText` it may have no end, and
 * its lines may be any bytes. So only UTF-16 is converted.
 */
export async function* utf8Input(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  let first: Uint8Array | undefined = new Uint8Array(0);
  let utf16: TextDecoder | undefined;
  for await (let chunk of chunks) {
    if (first !== undefined) {
      first = Buffer.concat([first, chunk]);
      // A mark has no ASCII, so a short first line does not wait for the next one.
      if (first.length < UTF8_MARK_BYTES && first.every((byte) => byte > 0x7f)) continue;
      const encoding = getBOMEncoding(first);
      if (encoding?.startsWith('utf-16')) utf16 = new TextDecoder(encoding, { fatal: true });
      chunk = encoding === 'utf-8' ? first.subarray(UTF8_MARK_BYTES) : first;
      first = undefined;
    }
    yield utf16 === undefined ? chunk : converted(utf16, chunk);
  }
  if (first?.length && getBOMEncoding(first) === null) yield first;
  if (utf16 !== undefined) converted(utf16);
}

/** Without a chunk, it checks that the input does not end inside a character. */
function converted(decoder: TextDecoder, chunk?: Uint8Array): Uint8Array {
  try {
    return Buffer.from(decoder.decode(chunk, { stream: chunk !== undefined }));
  } catch (cause) {
    const message = 'the input has the byte order mark of UTF-16, but is not valid UTF-16';
    throw new CommandError(ExitCode.failure, message, { cause });
  }
}
