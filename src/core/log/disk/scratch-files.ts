import { SerialQueue } from '../../../base/env/concurrency.ts';
import { FileError, type FileSystem, type Timer, type Timers } from '../../../base/env/ports.ts';
import type { LogReporter } from '../log-reporter.ts';

const NAME = /^scratch-\d+\.tmp$/;

/** Gives the bytes, or `undefined` once their time is over. Throws for a disk that cannot be read. */
export type ReadScratch = () => Promise<Uint8Array | undefined>;

export interface ScratchFilesDeps {
  readonly files: FileSystem;
  readonly timers: Timers;
  readonly reporter: LogReporter;
}

/**
 * Keeps bytes out of memory for a while, in files of the data directory. Only this process reads
 * them, so nothing is fsynced. They go by time alone: whoever still refers to one can read it,
 * whatever has become of the log that it came from.
 */
export class ScratchFiles {
  readonly #directory: string;
  readonly #deps: ScratchFilesDeps;
  readonly #queue = new SerialQueue();
  /** By path. */
  readonly #removals = new Map<string, Timer>();
  #count = 0;

  constructor(directory: string, deps: ScratchFilesDeps) {
    this.#directory = directory;
    this.#deps = deps;
  }

  /** Removes those files of the directory that an earlier process has left. */
  async removeLeftOvers(names: readonly string[]): Promise<void> {
    for (const name of names) if (NAME.test(name)) await this.#remove(`${this.#directory}/${name}`);
  }

  /** The bytes stay in memory until they are written, and also if that fails. */
  put(bytes: Uint8Array, keptMs: number): ReadScratch {
    const { files, timers, reporter } = this.#deps;
    const path = `${this.#directory}/scratch-${this.#count++}.tmp`;
    let unwritten: Uint8Array | undefined = bytes;
    const removal = timers.after(keptMs, () => void this.#remove(path));
    removal.unref();
    this.#removals.set(path, removal);
    this.#queue
      .run(async () => {
        const file = await files.open(path, 'create');
        await file.write(0, [unwritten!]).finally(() => file.close());
        unwritten = undefined;
      })
      .catch((err) => reporter.warn({ path, err }, 'cannot write a scratch file'));
    return async () =>
      unwritten ??
      (await this.#queue.run(async () =>
        this.#removals.has(path) ? await files.readFile(path) : undefined,
      ));
  }

  async close(): Promise<void> {
    for (const path of [...this.#removals.keys()]) await this.#remove(path);
  }

  async #remove(path: string): Promise<void> {
    const { files, reporter } = this.#deps;
    this.#removals.get(path)?.cancel();
    this.#removals.delete(path);
    try {
      await this.#queue.run(() => files.removeFile(path));
    } catch (err) {
      if (!(err instanceof FileError && err.code === 'ENOENT'))
        reporter.warn({ path, err }, 'cannot remove a scratch file');
    }
  }
}
