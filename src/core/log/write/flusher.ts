import type { Timers } from '../../../base/env/ports.ts';
import type { DiskHealth } from '../disk/disk-health.ts';
import type { StallWatch } from '../disk/stall-watch.ts';

/** A log that has something to write. */
export interface Flushable {
  /** Commits what is queued to the journal. Returns false if the journal may not take it now. */
  commitToJournal(): boolean;
  /**
   * Writes what is queued now to the files, and makes it as durable as the topic asks. Each log
   * runs one cycle at a time.
   */
  flushCycle(): Promise<void>;
}

export interface FlusherSettings {
  /** How many logs write their files at a time. */
  readonly concurrency: number;
  /** The most bytes of all logs together that may wait to be written. */
  readonly maxQueuedBytes: number;
}

/**
 * How many waiting logs are offered to the journal again in an average turn. Thousands may wait for
 * seconds, and offering all in each turn would cost too much.
 */
const LOOKS_PER_TURN = 64;

/**
 * Decides when the logs of a data directory reach the disk. The journal takes all small commits at
 * once. For a larger one the log runs a cycle, and what is appended meanwhile shares the next one
 * (group commit). Several logs write at the same time, but some threads of the pool always stay
 * free.
 */
export class Flusher {
  readonly #settings: FlusherSettings;
  readonly #timers: Timers;
  readonly #health: DiskHealth;
  readonly #stalls: StallWatch;
  /** Logs that wait for a cycle, first come first served. */
  readonly #waiting = new Set<Flushable>();
  /** The waiting logs that were not offered to the journal yet. */
  readonly #arrived = new Set<Flushable>();
  #turnsSinceLook = 0;
  readonly #running = new Set<Flushable>();
  /** Logs in a cycle that have asked for another one. */
  readonly #again = new Set<Flushable>();
  #startIsDue = false;
  #queuedBytes = 0;

  constructor(settings: FlusherSettings, timers: Timers, health: DiskHealth, stalls: StallWatch) {
    this.#settings = settings;
    this.#timers = timers;
    this.#health = health;
    this.#stalls = stalls;
  }

  /** The bytes of all logs that wait to be written. */
  get queuedBytes(): number {
    return this.#queuedBytes;
  }

  /** True when nothing more may be queued until something is written. */
  get isFull(): boolean {
    return this.#queuedBytes >= this.#settings.maxQueuedBytes;
  }

  queued(bytes: number): void {
    this.#queuedBytes += bytes;
  }

  /** Subtracts bytes that were written or given up. */
  settled(bytes: number): void {
    this.#queuedBytes -= bytes;
  }

  /** Asks for a cycle of a log. Asking twice before it begins changes nothing. */
  schedule(log: Flushable): void {
    if (this.#running.has(log)) {
      this.#again.add(log);
      return;
    }
    this.#waiting.add(log);
    this.#arrived.add(log);
    this.#startLater();
  }

  /** Waits for the end of the turn, so that other appends of the turn share the cycle. */
  #startLater(): void {
    if (this.#startIsDue) return;
    this.#startIsDue = true;
    this.#timers.nextTurn(() => {
      this.#startIsDue = false;
      this.#offerToJournal();
      this.#startEach();
    });
  }

  #offerToJournal(): void {
    const looksAtAll = ++this.#turnsSinceLook * LOOKS_PER_TURN >= this.#waiting.size;
    if (looksAtAll) this.#turnsSinceLook = 0;
    for (const log of looksAtAll ? this.#waiting : this.#arrived) {
      if (log.commitToJournal()) this.#waiting.delete(log);
    }
    this.#arrived.clear();
  }

  #startEach(): void {
    for (const log of this.#waiting) {
      if (this.#running.size >= this.#settings.concurrency) return;
      this.#waiting.delete(log);
      this.#arrived.delete(log);
      if (!log.commitToJournal()) this.#run(log);
    }
  }

  #run(log: Flushable): void {
    this.#running.add(log);
    const endWatch = this.#stalls.begin();
    const done = (): void => {
      endWatch();
      this.#running.delete(log);
      if (this.#again.delete(log)) this.schedule(log);
      // A thread is free, so the next log starts at once.
      this.#startEach();
      if (this.#waiting.size > 0) this.#startLater();
    };
    log.flushCycle().then(done, (error: unknown) => {
      this.#health.fail(error);
      done();
    });
  }
}
