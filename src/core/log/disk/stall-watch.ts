import type { Timers } from '../../../base/env/ports.ts';

/** Notices writes and fsyncs that take too long. A disk that hangs may recover. */
export class StallWatch {
  readonly #timers: Timers;
  readonly #stallMs: number;
  readonly #onStall: (stalledMs: number) => void;
  #stalled = 0;

  constructor(timers: Timers, stallMs: number, onStall: (stalledMs: number) => void) {
    this.#timers = timers;
    this.#stallMs = stallMs;
    this.#onStall = onStall;
  }

  /** Whether an operation is taking too long now. */
  get isStalled(): boolean {
    return this.#stalled > 0;
  }

  /** Starts to watch an operation. Call the returned function when it ends. */
  begin(): () => void {
    let isLate = false;
    const timer = this.#timers.after(this.#stallMs, () => {
      isLate = true;
      this.#stalled++;
      this.#onStall(this.#stallMs);
    });
    return () => {
      timer.cancel();
      if (isLate) this.#stalled--;
    };
  }
}
