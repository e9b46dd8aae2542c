import type { Timer, Timers } from './ports.ts';
import { type RealTime, realTime } from './real-time.ts';

/** The longest delay that Node supports. It turns a longer one into 1 ms. */
const LONGEST_DELAY_MS = 2 ** 31 - 1;
/**
 * Node counts in whole milliseconds, so every other timer fires early and has to wake the process
 * again. A longer delay than this gets one more millisecond instead.
 */
const SHORT_DELAY_MS = 25;

/** Timers of Node's event loop. Fake timers of a test do not stop them. */
export class NodeTimers implements Timers {
  readonly #keepProcess: boolean;
  readonly #time: RealTime;

  /** @param options `keepProcess`: whether a pending timer keeps the process alive */
  constructor(options: { readonly keepProcess: boolean }, time: RealTime = realTime) {
    this.#time = time;
    this.#keepProcess = options.keepProcess;
  }

  after(ms: number, fn: () => void): Timer {
    const timer = new NodeTimer(this.#time, ms, fn);
    if (!this.#keepProcess) timer.unref();
    return timer;
  }

  nextTurn(fn: () => void): void {
    this.#time.setImmediate(fn);
  }
}

class NodeTimer implements Timer {
  readonly #time: RealTime;
  readonly #dueMs: number;
  readonly #fn: () => void;
  #keepsProcess = true;
  #handle: NodeJS.Timeout;

  constructor(time: RealTime, ms: number, fn: () => void) {
    this.#time = time;
    this.#dueMs = this.#time.monotonicMs() + ms;
    this.#fn = fn;
    this.#handle = this.#wait(ms);
  }

  cancel(): void {
    this.#time.clearTimeout(this.#handle);
  }

  unref(): void {
    this.#keepsProcess = false;
    this.#handle.unref();
  }

  #wait(ms: number): NodeJS.Timeout {
    const marginMs = ms > SHORT_DELAY_MS ? 1 : 0;
    const delayMs = Math.min(Math.ceil(ms) + marginMs, LONGEST_DELAY_MS);
    const handle = this.#time.setTimeout(() => this.#fire(), delayMs);
    return this.#keepsProcess ? handle : handle.unref();
  }

  /**
   * Waits again if this was only one step of a long delay, or if Node has fired a fraction of a
   * millisecond early.
   */
  #fire(): void {
    const leftMs = this.#dueMs - this.#time.monotonicMs();
    if (leftMs > 0) this.#handle = this.#wait(leftMs);
    else this.#fn();
  }
}
