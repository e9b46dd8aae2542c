import type { NodeId } from './ids.ts';

/** Clocks that differ by more are not just badly synchronized. */
const TOLERANCE_MS = 60_000;

/**
 * The wall clocks of the nodes, as the active controller hears them in heartbeats. A reading goes on
 * by the monotonic clock, and is behind by the time that it took to arrive.
 */
export class ClockReadings {
  readonly #offsets = new Map<NodeId, number>();

  note(nodeId: NodeId, wallMs: number, monotonicMs: number): void {
    this.#offsets.set(nodeId, wallMs - monotonicMs);
  }

  /** What those of these clocks that it has heard show now. */
  of(nodeIds: readonly NodeId[], monotonicMs: number): number[] {
    const offsets = nodeIds.flatMap((nodeId) => this.#offsets.get(nodeId) ?? []);
    return offsets.map((offsetMs) => Math.floor(offsetMs + monotonicMs));
  }
}

/** A node's two clocks at one moment. */
export interface Now {
  readonly wallMs: number;
  readonly monotonicMs: number;
}

/** What a node knows of the others' clocks. One wrong clock must not make it delete anything. */
export class OtherClocks {
  /** To the own monotonic clock, the earliest first. */
  #offsets: readonly number[] = [];

  /** A new controller knows no clocks yet, and the old readings are still good. */
  learn(clocksMs: readonly number[], monotonicMs: number): void {
    if (clocksMs.length > 0)
      this.#offsets = clocksMs.map((wallMs) => wallMs - monotonicMs).sort((a, b) => a - b);
  }

  /** The time that half of the others have reached; undefined if it knows no clock. */
  medianMs(monotonicMs: number): number | undefined {
    const median = this.#offsets[this.#offsets.length >> 1];
    return median === undefined ? undefined : Math.floor(median + monotonicMs);
  }

  /** How far the own clock is ahead, if it disagrees with most others. Negative if it is behind. */
  errorMs({ wallMs, monotonicMs }: Now): number | undefined {
    const errors = this.#offsets
      .map((offsetMs) => wallMs - monotonicMs - offsetMs)
      .filter((errorMs) => Math.abs(errorMs) > TOLERANCE_MS);
    return 2 * errors.length > this.#offsets.length ? errors[errors.length >> 1] : undefined;
  }
}
