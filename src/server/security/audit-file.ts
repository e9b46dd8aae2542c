import type { File, FileSystem } from '../../base/env/ports.ts';
import type { AuditSink } from '../../base/telemetry/audit-log.ts';

/**
 * Lines that wait for the disk. Beyond it, new ones are dropped, so that a slow disk stops no
 * request.
 */
const MAX_WAITING_BYTES = 16 * 1024 * 1024;
const OLDER_FILES = 9;

export interface AuditFileDeps {
  readonly files: FileSystem;
  onLost(lines: number, error: unknown): void;
}

/**
 * The audit log as a file of JSON lines. A full file becomes FILE.1, and the one before it FILE.2.
 */
export class AuditFile {
  readonly #path: string;
  readonly #maxBytes: number;
  readonly #deps: AuditFileDeps;
  #waiting: Uint8Array[] = [];
  #waitingBytes = 0;
  #writing: Promise<void> | undefined;

  constructor(path: string, maxBytes: number, deps: AuditFileDeps) {
    this.#path = path;
    this.#maxBytes = maxBytes;
    this.#deps = deps;
  }

  /** Rejects with `FileError` if the file cannot be written. */
  check(): Promise<void> {
    return this.#withFile(async () => {});
  }

  readonly sink: AuditSink = (line) => {
    const bytes = Buffer.from(`${JSON.stringify(line)}\n`);
    if (this.#waitingBytes + bytes.length > MAX_WAITING_BYTES) return false;
    this.#waiting.push(bytes);
    this.#waitingBytes += bytes.length;
    this.#writing ??= this.#writeAll();
    return true;
  };

  /** Resolves when the lines so far are written, or lost. */
  async written(): Promise<void> {
    await this.#writing;
  }

  async #writeAll(): Promise<void> {
    while (this.#waiting.length > 0) {
      const lines = this.#waiting;
      const bytes = Buffer.concat(lines);
      this.#waiting = [];
      await this.#append(bytes).catch((error: unknown) => this.#deps.onLost(lines.length, error));
      this.#waitingBytes -= bytes.length;
    }
    this.#writing = undefined;
  }

  /** Reopens the file for each append, so that other programs may move or empty it. */
  async #append(bytes: Uint8Array): Promise<void> {
    const { files } = this.#deps;
    if (((await files.stat(this.#path))?.size ?? 0) >= this.#maxBytes)
      for (let age = OLDER_FILES; age > 0; age--) {
        const newer = age === 1 ? this.#path : `${this.#path}.${age - 1}`;
        if (await files.stat(newer)) await files.rename(newer, `${this.#path}.${age}`);
      }
    await this.#withFile(async (file) => await file.write(await file.size(), [bytes]));
  }

  async #withFile(work: (file: File) => Promise<void>): Promise<void> {
    const file = await this.#deps.files.open(this.#path, 'create');
    try {
      await work(file);
    } finally {
      await file.close();
    }
  }
}
