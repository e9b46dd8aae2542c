import { open } from 'node:fs/promises';
import type { Readable } from 'node:stream';
import type { CommandContext } from '../command-context.ts';

/** The file, or standard input without one. */
export async function openInput(
  file: string | undefined,
  context: CommandContext,
): Promise<Readable> {
  if (file === undefined) return context.input;
  // Not through `env.files`, which reads at positions: a pipe is a file here, too.
  const handle = await open(file, 'r');
  return handle.createReadStream({ highWaterMark: 256 * 1024 });
}

/**
 * The chunks of a stream to its end, or until the signal fires; the stream is closed after that.
 */
export async function* readChunks(
  stream: Readable,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array> {
  const close = (): void => {
    stream.destroy();
  };
  signal.addEventListener('abort', close, { once: true });
  try {
    if (signal.aborted) return;
    for await (const chunk of stream) yield chunk as Uint8Array;
  } catch (error) {
    // The read fails after an abort, because the abort has closed the stream.
    if (!signal.aborted) throw error;
  } finally {
    signal.removeEventListener('abort', close);
    close();
  }
}
