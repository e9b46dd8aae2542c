import type { Clock, Timer, Timers } from '../../base/env/ports.ts';

export interface Ticked {
  /** How many ticks may come together, at the time of the last one; 0 if it needs none. */
  ticksAtOnce(): number;
  /** @param isLate the process has woken more than a tick after its time */
  tick(isLate: boolean): void;
}

/**
 * Turns time into ticks, and sleeps through those in which nothing is due. However long the process
 * stands still, only the ticks of one sleep pass. So a node reads its messages before it times out.
 */
export class Ticker {
  readonly #tickMs: number;
  readonly #clock: Clock;
  readonly #timers: Timers;
  readonly #ticked: Ticked;
  #timer: Timer | null = null;
  /** The ticks that are left of this sleep. */
  #left = 0;
  #lastTickMs = 0;

  constructor(tickMs: number, env: { clock: Clock; timers: Timers }, ticked: Ticked) {
    this.#tickMs = tickMs;
    this.#clock = env.clock;
    this.#timers = env.timers;
    this.#ticked = ticked;
  }

  /** Passes on the ticks that have gone by in this sleep. Call it before any other event. */
  catchUp(): void {
    while (this.#left > 1 && this.#clock.monotonicMs() >= this.#lastTickMs + this.#tickMs) {
      this.#left--;
      this.#lastTickMs += this.#tickMs;
      this.#ticked.tick(false);
    }
  }

  /** Begins to sleep, or shortens the sleep. Call it after each event. */
  plan(): void {
    if (this.#left === 1) return;
    const ticks = this.#ticked.ticksAtOnce();
    if (ticks === 0 || (this.#left > 0 && ticks >= this.#left)) return;
    const nowMs = this.#clock.monotonicMs();
    if (this.#left === 0) this.#lastTickMs = nowMs;
    const waitMs = Math.max(0, ticks * this.#tickMs - (nowMs - this.#lastTickMs));
    this.#left = ticks;
    this.#timer?.cancel();
    this.#timer = this.#timers.after(waitMs, () => this.#wake());
  }

  cancel(): void {
    this.#timer?.cancel();
    this.#left = 0;
  }

  #wake(): void {
    const ticks = this.#left;
    const isLate = this.#clock.monotonicMs() - this.#lastTickMs > (ticks + 1) * this.#tickMs;
    // What the ticks cause must not begin the next sleep before all of them have passed.
    this.#left = 1;
    for (let tick = 0; tick < ticks; tick++) this.#ticked.tick(isLate && tick === ticks - 1);
    this.#left = 0;
    this.plan();
  }
}
