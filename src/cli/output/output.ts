import { printable } from '../../base/model/printable.ts';

/** The part of a writable stream that is used here; `process.stdout` is one. */
export interface OutputStream {
  write(chunk: string | Uint8Array, done: (error?: Error | null) => void): boolean;
  on(event: 'error', listener: (error: Error) => void): unknown;
  readonly isTTY?: boolean;
  readonly columns?: number;
}

/** The reader of our output has gone, as `head` does. This is not a failure. */
export class OutputClosedError extends Error {
  override readonly name = 'OutputClosedError';
}

/** Standard output or standard error of a command. */
export class Output {
  readonly #stream: OutputStream;
  #failure: Error | undefined;

  constructor(stream: OutputStream) {
    this.#stream = stream;
    // Without a listener a reader that goes away would end the process with a stack trace.
    stream.on('error', (error) => {
      this.#failure ??= describeFailure(error);
    });
  }

  get isTerminal(): boolean {
    return this.#stream.isTTY ?? false;
  }

  /** Characters of a line of the terminal. */
  get columns(): number {
    return this.#stream.columns ?? 80;
  }

  /**
   * Resolves when the stream has accepted the chunk, which gives backpressure. Rejects with
   * `OutputClosedError` if the reader has closed the pipe. Bytes come from records, and a terminal
   * would obey their control characters, so it gets those as text.
   */
  write(given: string | Uint8Array): Promise<void> {
    const chunk = this.isTerminal && typeof given !== 'string' ? printableLines(given) : given;
    return new Promise((resolve, reject) => {
      this.#stream.write(chunk, (error) => {
        if (error) reject(this.#failure ?? describeFailure(error));
        else resolve();
      });
    });
  }

  async writeJson(value: unknown): Promise<void> {
    await this.write(`${printable(JSON.stringify(value))}\n`);
  }

  /** Writes without waiting, and ignores a failure: there is nowhere left to report it. */
  tell(text: string): void {
    this.#stream.write(text, () => {});
  }
}

const printableLines = (bytes: Uint8Array): string =>
  Buffer.from(bytes)
    .toString()
    .replace(/[^\n\t]+/g, printable);

function describeFailure(error: Error): Error {
  if ('code' in error && error.code === 'EPIPE') {
    return new OutputClosedError('nobody reads the output any more', { cause: error });
  }
  return new Error(`cannot write the output: ${error.message}`, { cause: error });
}
