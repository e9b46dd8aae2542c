import { delay } from '../../base/env/abortable.ts';
import type { Clock, Timers } from '../../base/env/ports.ts';
import { SECOND_CLOCK_LEVEL } from '../../base/model/features.ts';
import { type Now, OtherClocks } from '../../base/model/other-clocks.ts';
import { isActive, type MetadataImage, metadataLevel } from '../metadata/image.ts';

const POLL_MS = 50;

/**
 * The true time lies between a broker's own clock and that of the others, if one of them is right. So
 * a period begins at the later of the two, and has ended when both say so.
 */
export class ClusterTime {
  readonly #clock: Clock;
  readonly #timers: Timers;
  readonly #image: () => MetadataImage;
  readonly #others = new OtherClocks();

  constructor(clock: Clock, timers: Timers, image: () => MetadataImage) {
    this.#clock = clock;
    this.#timers = timers;
    this.#image = image;
  }

  /** @param clocksMs of the other nodes, from the response to a heartbeat */
  learn(clocksMs: readonly number[]): void {
    this.#others.learn(clocksMs, this.#clock.monotonicMs());
  }

  /** Null while no other node has confirmed a time. */
  confirmedMs(): number | null {
    const [ownMs, othersMs] = [this.#clock.wallMs(), this.#othersMs()];
    if (othersMs !== undefined) return Math.min(ownMs, othersMs);
    return this.#isAlone || metadataLevel(this.#image()) < SECOND_CLOCK_LEVEL ? ownMs : null;
  }

  // Hot path: called for each append.
  latestMs(): number {
    return Math.max(this.#clock.wallMs(), this.#othersMs() ?? 0);
  }

  /** `latestMs`, once heartbeats have brought the clock of another broker, if one is in service. */
  async checkedLatestMs(signal: AbortSignal): Promise<number> {
    while (this.confirmedMs() === null && this.#hasActivePeers)
      await delay(POLL_MS, this.#timers, signal);
    return this.latestMs();
  }

  get #hasActivePeers(): boolean {
    return [...this.#image().brokers.values()].filter(isActive).length > 1;
  }

  #othersMs(): number | undefined {
    return this.#isAlone ? undefined : this.#others.medianMs(this.#clock.monotonicMs());
  }

  /** See `OtherClocks.errorMs`. */
  errorMs(): number | undefined {
    return this.#isAlone ? undefined : this.#others.errorMs(this.#now());
  }

  /** Test brokers share one clock, which skips. */
  get #isAlone(): boolean {
    return this.#image().brokers.size <= 1 || this.#clock.test !== undefined;
  }

  #now(): Now {
    return { wallMs: this.#clock.wallMs(), monotonicMs: this.#clock.monotonicMs() };
  }
}
