import type { Timers } from '../../../base/env/ports.ts';
import { onceATurn } from '../../once-a-turn.ts';

/**
 * Lets `run` read far ahead only while its handlers really wait. Handlers that return at once gain
 * nothing from a long queue, which would double their cost. They get one record for each that ends.
 */
export class ReadPacer {
  readonly #burst: number;
  readonly #openSoon: () => void;
  /** The records that may be read before the next handler ends. */
  #left: number;
  #isWaiting = false;

  constructor(concurrency: number, timers: Timers, onOpen: () => void) {
    this.#burst = this.#left = concurrency;
    this.#openSoon = onceATurn(timers, () => {
      if (!this.#isWaiting) return;
      this.#left = Number.POSITIVE_INFINITY;
      onOpen();
    });
  }

  /** False if nothing was read. */
  read(reader: { read(): boolean }): boolean {
    if (this.#left === 0) return false;
    const hasRead = reader.read();
    this.#left = hasRead ? this.#left - 1 : this.#burst;
    return hasRead;
  }

  handlerEnded(): void {
    this.#isWaiting = false;
    this.#left = Math.min(this.#left + 1, this.#burst);
  }

  /** `run` has nothing to do. If no handler ends in this turn of the event loop, it may read on. */
  idle(): void {
    this.#isWaiting = this.#left === 0;
    if (this.#isWaiting) this.#openSoon();
  }
}
