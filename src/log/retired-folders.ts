import { FileError, type FileSystem } from '../env/ports.ts';
import type { PartitionId, TopicId } from '../model/ids.ts';
import { type Retirement, retiredFolder } from './file-names.ts';
import type { LogReporter } from './log-reporter.ts';
import { SerialLane } from './serial-lane.ts';

/** Partition folders that are being deleted. They are first renamed and later removed. */
export class RetiredFolders {
  readonly #directory: string;
  readonly #files: FileSystem;
  readonly #reporter: LogReporter;
  /** Removes one folder at a time. */
  readonly #removals = new SerialLane();
  /** The folders of damaged logs that are kept for now, by name. */
  readonly #damaged = new Map<string, PartitionId>();

  constructor(directory: string, files: FileSystem, reporter: LogReporter) {
    this.#directory = directory;
    this.#files = files;
    this.#reporter = reporter;
  }

  /** Delays all removals until `done` resolves. */
  holdUntil(done: Promise<void>): void {
    void this.#removals.run(() => done);
  }

  /** Resolves when all requested removals are done. */
  settled(): Promise<void> {
    return this.#removals.run(() => Promise.resolve());
  }

  /** Renames a folder if it exists. The caller makes the new name durable. */
  async retire(name: string, topicId: TopicId, as: Retirement): Promise<void> {
    const from = `${this.#directory}/${name}`;
    const retired = retiredFolder(name, topicId, as);
    const to = `${this.#directory}/${retired}`;
    if ((await this.#files.stat(from)) === undefined) return;
    // An earlier replica of the same partition may still be there under this name.
    if (as === 'delete' && (await this.#files.stat(to)) !== undefined) await this.remove(retired);
    await this.#files.rename(from, to);
  }

  /** The bytes of all files in a folder. A log that failed its recovery does not know its size. */
  async sizeOf(name: string): Promise<number> {
    const folder = `${this.#directory}/${name}`;
    let bytes = 0;
    for (const file of await this.#files.list(folder).catch(ifMissing([]))) {
      bytes += (await this.#files.stat(`${folder}/${file}`))?.size ?? 0;
    }
    return bytes;
  }

  keepDamaged(name: string, id: PartitionId): void {
    this.#damaged.set(name, id);
  }

  removeDamaged(isNeeded: (id: PartitionId) => boolean): void {
    for (const [name, id] of this.#damaged) {
      if (isNeeded(id)) continue;
      this.#damaged.delete(name);
      this.removeLater(name);
    }
  }

  removeLater(name: string): void {
    void this.#removals.run(async () => {
      try {
        await this.remove(name);
      } catch (error) {
        if (!(error instanceof FileError)) throw error;
        this.#reporter.warn({ folder: name, err: error }, 'cannot remove a deleted partition yet');
      }
    });
  }

  async remove(name: string): Promise<void> {
    const folder = `${this.#directory}/${name}`;
    for (const file of await this.#files.list(folder).catch(ifMissing([]))) {
      await this.#files.removeFile(`${folder}/${file}`).catch(ifMissing(undefined));
    }
    await this.#files.removeDirectory(folder).catch(ifMissing(undefined));
  }
}

/** Ignores that another removal was faster. */
const ifMissing =
  <T>(instead: T) =>
  (error: unknown): T => {
    if (error instanceof FileError && error.code === 'ENOENT') return instead;
    throw error;
  };
