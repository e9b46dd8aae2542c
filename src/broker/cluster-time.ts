import type { Clock } from '../env/ports.ts';
import { type MetadataImage, metadataLevel } from '../metadata/image.ts';
import { SECOND_CLOCK_LEVEL } from '../model/features.ts';
import { type Now, OtherClocks } from '../model/other-clocks.ts';

/** The time by which a broker may delete what has expired. */
export class ClusterTime {
  readonly #clock: Clock;
  readonly #image: () => MetadataImage;
  readonly #others = new OtherClocks();

  constructor(clock: Clock, image: () => MetadataImage) {
    this.#clock = clock;
    this.#image = image;
  }

  /** @param clocksMs of the other nodes, from the response to a heartbeat */
  learn(clocksMs: readonly number[]): void {
    this.#others.learn(clocksMs, this.#clock.monotonicMs());
  }

  /** Null while no other node has confirmed a time. */
  confirmedMs(): number | null {
    const now = this.#now();
    if (this.#isAlone) return now.wallMs;
    const mayHaveNoReadings = metadataLevel(this.#image()) < SECOND_CLOCK_LEVEL;
    return this.#others.reachedMs(now) ?? (mayHaveNoReadings ? now.wallMs : null);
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
