import { SerialQueue } from '../../env/concurrency.ts';
import type { FileSystem } from '../../env/ports.ts';
import { replaceFile } from '../../env/replace-file.ts';
import { TRUNCATED_TAILS_FILE } from '../format/file-names.ts';

/** Stands for every partition of the node. */
export const ALL_LOGS = '*';
/**
 * With more names than this, all logs count as truncated, so that a start does not keep rewriting
 * the file.
 */
const NAMES_MAX = 100;

/**
 * The logs that may have lost acknowledged records at their end. Recovery cannot tell a torn write
 * from damage in the newest bytes. The file `cut-tails` has one partition name a line. Versions
 * before 0.4.0 compare only these logs with other replicas, so an upgrade and a rollback need it.
 */
export class TruncatedTails {
  readonly #files: FileSystem;
  readonly #directory: string;
  readonly #names: Set<string>;
  readonly #queue = new SerialQueue();

  private constructor(files: FileSystem, directory: string, names: readonly string[]) {
    this.#files = files;
    this.#directory = directory;
    this.#names = new Set(names);
  }

  /** @param listing the names in the directory */
  static async open(
    files: FileSystem,
    directory: string,
    listing: readonly string[],
  ): Promise<TruncatedTails> {
    if (!listing.includes(TRUNCATED_TAILS_FILE)) return new TruncatedTails(files, directory, []);
    const names = Buffer.from(
      await files.readFile(`${directory}/${TRUNCATED_TAILS_FILE}`),
    ).toString();
    return new TruncatedTails(files, directory, names.split(/\s+/));
  }

  has(name: string): boolean {
    return this.#names.has(name) || this.#names.has(ALL_LOGS);
  }

  /**
   * Whether the operator has written the name of this part of the journal. A node never writes such
   * a line.
   */
  givesUp(part: string): boolean {
    return this.#names.has(part);
  }

  /** Must resolve before the truncation, because nothing else shows it afterwards. */
  note(name: string): Promise<void> {
    return this.#queue.run(async () => {
      if (this.has(name)) return;
      this.#names.add(this.#names.size < NAMES_MAX ? name : ALL_LOGS);
      const content = Buffer.from([...this.#names].join('\n'));
      await replaceFile(this.#files, this.#directory, TRUNCATED_TAILS_FILE, content);
    });
  }

  /**
   * Call it when all logs were compared with other replicas. If a crash undoes this, they are
   * compared again.
   */
  clear(): Promise<void> {
    return this.#queue.run(async () => {
      if (this.#names.size === 0) return;
      this.#names.clear();
      await this.#files.removeFile(`${this.#directory}/${TRUNCATED_TAILS_FILE}`);
    });
  }

  /** Resolves when nothing changes the file any more. */
  settled(): Promise<void> {
    return this.#queue.run(async () => {});
  }
}
