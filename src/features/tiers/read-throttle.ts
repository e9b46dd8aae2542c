import type { Clock, Timers } from '../../base/env/ports.ts';
import { CopyThrottle } from '../../core/replication/copy-throttle.ts';

/** What a busy broker still loads in a second, beyond twice what it uploads. */
const LEAST_BYTES_PER_SECOND = 25 * 1024 * 1024;
/** Up to this length of a turn nothing is held back, and from the next one on as much as may be. */
const SHORT_TURN_MS = 2;
const LONG_TURN_MS = 6;
/** The averages go over about this many loads, and this much time. */
const AVERAGED_LOADS = 8;
const AVERAGED_MS = 20_000;

/**
 * Spaces the loads of replays. A commit takes several turns of the event loop on each node, so
 * without a fixed rate the loads slow down as those turns get long.
 */
export class ReadThrottle {
  readonly #throttle: CopyThrottle;
  readonly #clock: Clock;
  readonly #timers: Timers;
  /** 0 for none. */
  #fixedRate = 0;
  #waitingBytes = 0;
  /**
   * The estimated length of a turn of the event loop. It begins high, or the first read-ahead would
   * arrive all at once.
   */
  #turnMs = LONG_TURN_MS;
  #uploads = { bytesPerSecond: 0, atMs: 0 };

  constructor(clock: Clock, timers: Timers) {
    this.#throttle = new CopyThrottle(LEAST_BYTES_PER_SECOND, clock, timers);
    this.#clock = clock;
    this.#timers = timers;
  }

  /** The most that should wait. Others wait behind it, even if its reader has gone. */
  get burstBytes(): number {
    return this.#throttle.bytesPerStep / 2 / this.#weight;
  }

  get hasCapacity(): boolean {
    return this.#waitingBytes < this.burstBytes;
  }

  /** @param bytesPerSecond 0 for no fixed rate */
  setRate(bytesPerSecond: number): void {
    this.#fixedRate = bytesPerSecond;
    this.#throttle.setRate(bytesPerSecond || LEAST_BYTES_PER_SECOND);
  }

  async run<T>(bytes: number, load: () => Promise<T>): Promise<T> {
    this.#waitingBytes += bytes;
    await this.#throttle.take(() => bytes * this.#weight);
    this.#waitingBytes -= bytes;
    const loaded = await load();
    this.#measureTurn();
    return loaded;
  }

  /** A reader that has fallen behind must be able to gain on the writers. */
  uploaded(bytes: number): void {
    const bytesPerSecond = this.#uploadRate + (bytes * 1000) / AVERAGED_MS;
    this.#uploads = { bytesPerSecond, atMs: this.#clock.monotonicMs() };
  }

  /** Lets all loads begin, so that no timer outlasts the broker. */
  close(): void {
    this.#throttle.setRate(0);
  }

  get #uploadRate(): number {
    const { bytesPerSecond, atMs } = this.#uploads;
    return bytesPerSecond * Math.exp((atMs - this.#clock.monotonicMs()) / AVERAGED_MS);
  }

  /** The share of a load's bytes that counts against the rate. */
  get #weight(): number {
    if (this.#fixedRate > 0) return 1;
    const busy = (this.#turnMs - SHORT_TURN_MS) / (LONG_TURN_MS - SHORT_TURN_MS);
    const most = LEAST_BYTES_PER_SECOND / (LEAST_BYTES_PER_SECOND + 2 * this.#uploadRate);
    return Math.max(0, Math.min(busy, most));
  }

  /** The first callback comes at the end of this turn, and the second after a whole one. */
  #measureTurn(): void {
    const startMs = this.#clock.monotonicMs();
    this.#timers.nextTurn(() =>
      this.#timers.nextTurn(() => {
        this.#turnMs += (this.#clock.monotonicMs() - startMs - this.#turnMs) / AVERAGED_LOADS;
      }),
    );
  }
}
