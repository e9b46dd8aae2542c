import { SerialQueue } from '../../../base/env/concurrency.ts';
import { FileError, type FileSystem } from '../../../base/env/ports.ts';
import type { PartitionId, TopicId } from '../../../base/model/ids.ts';
import { type Retirement, retiredFolder } from '../format/file-names.ts';
import type { LogReporter } from '../log-reporter.ts';

/**
 * The thread pool also serves the writes of all logs. They must not wait behind thousands of
 * renames.
 */
const RENAMES_AT_A_TIME = 4;

/** Partition folders that are being deleted. They are first renamed and later removed. */
export class RetiredFolders {
  readonly #directory: string;
  readonly #files: FileSystem;
  readonly #reporter: LogReporter;
  /** Removes one folder at a time. */
  readonly #removals = new SerialQueue();
  readonly #renames = Array.from({ length: RENAMES_AT_A_TIME }, () => new SerialQueue());
  #renameCount = 0;
  /** The folders of damaged logs that are kept for now, by name. */
  readonly #damaged = new Map<string, PartitionId>();
  /** The folders that were set aside. Only an operator removes them. */
  readonly #strays = new Set<string>();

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

  /** Renames a folder, and returns whether it did. The caller makes the new name durable. */
  retire(name: string, topicId: TopicId, as: Retirement): Promise<boolean> {
    const queue = this.#renames[this.#renameCount++ % RENAMES_AT_A_TIME]!;
    return queue.run(() => this.#rename(name, topicId, as));
  }

  async #rename(name: string, topicId: TopicId, as: Retirement): Promise<boolean> {
    const from = `${this.#directory}/${name}`;
    const retired = retiredFolder(name, topicId, as);
    const to = `${this.#directory}/${retired}`;
    if ((await this.#files.stat(from)) === undefined) return false;
    // An earlier replica of the same partition may still be there under this name.
    if (as !== 'stray' && (await this.#files.stat(to)) !== undefined) {
      // The earlier damaged folder stays, as the log that replaced it was never in sync.
      if (as === 'damaged') return false;
      await this.remove(retired);
    }
    await this.#files.rename(from, to);
    if (as === 'stray') this.noteStray(retired);
    return true;
  }

  noteStray(name: string): void {
    this.#strays.add(name);
  }

  /** Those that are still there. */
  async strays(): Promise<string[]> {
    for (const name of this.#strays)
      if ((await this.#files.stat(`${this.#directory}/${name}`)) === undefined)
        this.#strays.delete(name);
    return [...this.#strays];
  }

  keepDamaged(name: string, id: PartitionId): void {
    this.#damaged.set(name, id);
    this.#reporter.warn({ folder: name }, 'the files of a damaged replica are kept for now');
  }

  /** Leaves the chosen ones to the operator. */
  setDamagedAside(isChosen: (id: PartitionId) => boolean, newId: () => TopicId): void {
    for (const [name, id] of this.#damaged) {
      if (!isChosen(id)) continue;
      this.#damaged.delete(name);
      this.#reporter.warn({ folder: name }, 'the files of a damaged replica are set aside');
      this.#later(name, async () => void (await this.retire(name, newId(), 'stray')));
    }
  }

  removeDamaged(reason: string, isChosen: (id: PartitionId) => boolean): void {
    for (const [name, id] of this.#damaged) {
      if (!isChosen(id)) continue;
      this.#damaged.delete(name);
      this.#reporter.warn({ folder: name, reason }, 'the files of a damaged replica are removed');
      this.#later(name, async () => {
        // Renames first. Otherwise a killed process would leave a part of the files, and the next
        // start would keep them.
        await this.retire(name, id.topicId, 'delete');
        await this.remove(retiredFolder(name, id.topicId, 'delete'));
      });
    }
  }

  removeLater(name: string): void {
    this.#later(name, () => this.remove(name));
  }

  async remove(name: string): Promise<void> {
    const folder = `${this.#directory}/${name}`;
    for (const file of await this.#files.list(folder).catch(ifMissing([]))) {
      await this.#files.removeFile(`${folder}/${file}`).catch(ifMissing(undefined));
    }
    await this.#files.removeDirectory(folder).catch(ifMissing(undefined));
  }

  #later(folder: string, remove: () => Promise<void>): void {
    void this.#removals.run(async () => {
      try {
        await remove();
      } catch (error) {
        if (!(error instanceof FileError)) throw error;
        this.#reporter.warn({ folder, err: error }, 'cannot remove a deleted partition yet');
      }
    });
  }
}

/** Ignores the error of a file that another removal has already deleted. */
const ifMissing =
  <T>(instead: T) =>
  (error: unknown): T => {
    if (error instanceof FileError && error.code === 'ENOENT') return instead;
    throw error;
  };
