import type { Timer, Timers } from '../../../base/env/ports.ts';

/** A log with bytes in memory that the journal has, and its own file has not. */
export interface BehindLog {
  /** Writes those bytes to the file, without an fsync. */
  writeBehind(): Promise<void>;
}

/** How long a quiet log's file may lack what the journal has. Kafka's tools read only the files. */
const DELAY_MS = 5_000;

/**
 * Lets the files of the logs follow the commit journal, so that the bytes can leave the memory. One
 * log writes at a time, which leaves the threads of the pool to commits.
 */
export class WriteBehind {
  readonly #timers: Timers;
  /** The logs that wait for the timer. */
  readonly #later = new Set<BehindLog>();
  /** The queued logs, first come first served. */
  readonly #due = new Set<BehindLog>();
  #timer: Timer | null = null;
  #isWriting = false;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  /** Has the log write within some seconds. */
  later(log: BehindLog): void {
    this.#later.add(log);
    this.#timer ??= this.#timers.after(DELAY_MS, () => {
      this.#timer = null;
      for (const each of this.#later) this.soon(each);
    });
  }

  /** Has the log write when those before it have. */
  soon(log: BehindLog): void {
    this.#later.delete(log);
    this.#due.add(log);
    if (!this.#isWriting) void this.#writeAll();
  }

  /** Call it when the log closes its files. */
  forget(log: BehindLog): void {
    this.#later.delete(log);
    this.#due.delete(log);
    if (this.#later.size > 0) return;
    this.#timer?.cancel();
    this.#timer = null;
  }

  async #writeAll(): Promise<void> {
    this.#isWriting = true;
    // The loop also gets the logs that are added meanwhile.
    for (const log of this.#due) {
      this.#due.delete(log);
      await log.writeBehind().catch(() => {
        // The data directory is out of service, which was reported.
      });
    }
    this.#isWriting = false;
  }
}
