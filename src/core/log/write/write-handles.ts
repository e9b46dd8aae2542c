import { SerialQueue } from '../../../base/env/concurrency.ts';

/** A log that keeps a file open for writing. */
export interface HandleHolder {
  /** Whether work on the files of the log is running or waiting. */
  readonly isBusy: boolean;
  /** Fsyncs and closes the file. The next write opens it again. */
  releaseHandle(): Promise<void>;
}

/**
 * The files of a data directory that are open for writing, at most one for each log. Above the
 * limit, the least recently used are closed. Logs that are writing keep theirs, so the limit may be
 * exceeded for a while.
 */
export class WriteHandles {
  readonly #limit: number;
  /** Least recently used first. */
  readonly #holders = new Set<HandleHolder>();
  /** These logs no longer count against the limit. Their files are closed in turn. */
  readonly #leaving = new Set<HandleHolder>();
  /**
   * Closes one file at a time. Each may need an fsync, and the threads are needed for other work.
   */
  readonly #queue = new SerialQueue();

  constructor(limit: number) {
    this.#limit = limit;
  }

  get openCount(): number {
    return this.#holders.size;
  }

  /**
   * Call it before opening a file. It waits until the files are closed that must make room for it.
   */
  async reserveHandle(): Promise<void> {
    this.closeIdle(this.#holders.size + 1 - this.#limit);
    if (this.#queue.isBusy) await this.#queue.run(() => Promise.resolve());
  }

  /** Reports that a log has opened or used its file. */
  // Hot path: called once for each flush cycle.
  used(holder: HandleHolder): void {
    this.#holders.delete(holder);
    this.#holders.add(holder);
  }

  closed(holder: HandleHolder): void {
    this.#holders.delete(holder);
    this.#leaving.delete(holder);
  }

  /** Closes this many files without waiting for it, or fewer if the other logs are writing. */
  closeIdle(count: number): void {
    let left = count;
    for (const holder of this.#holders) {
      if (left <= 0) return;
      if (holder.isBusy) continue;
      left--;
      this.#holders.delete(holder);
      this.#leaving.add(holder);
      void this.#queue.run(() => this.#closeOne(holder));
    }
  }

  async #closeOne(holder: HandleHolder): Promise<void> {
    // The log may have closed its file itself meanwhile.
    if (!this.#leaving.delete(holder)) return;
    // Never waits behind other work of the log, as that may itself be waiting for a free handle.
    if (holder.isBusy) this.#holders.add(holder);
    else await holder.releaseHandle();
  }
}
