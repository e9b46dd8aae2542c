import type { Clock } from '../../base/env/ports.ts';
import { RecentMap } from '../../base/model/recent-map.ts';
import { UNUSED_MS } from './load-cache.ts';
import type { ReadThrottle } from './read-throttle.ts';

const MAX_RANGE_BYTES = 2 * 1024 * 1024;
const MIN_RANGE_BYTES = 256 * 1024;
const MAX_RANGES_AHEAD = 8;
/** A replay loads no more ahead than it reads in this time, or the cache would drop it unread. */
const AHEAD_MS = 20_000;
const READERS_MAX = 4_096;

export interface Replay {
  /** How many reads have followed each other. */
  readonly reads: number;
  readonly rangesAhead: number;
  /** When it came to its present range. */
  readonly sinceMs: number;
  readonly readMs: number;
}

/** Tracks the position and pace of each replay, and tells `RemoteReader` how much to load for it. */
export class Replays {
  readonly #cacheBytes: number;
  readonly #throttle: ReadThrottle;
  readonly #clock: Clock;
  /** By the place at which a read has ended. A read that begins there belongs to a replay. */
  readonly #ends = new RecentMap<string, Replay>(READERS_MAX);
  /** When a large chunk of each partition was last replayed. */
  readonly #partitions = new Map<string, number>();

  constructor(cacheBytes: number, throttle: ReadThrottle, clock: Clock) {
    this.#throttle = throttle;
    this.#cacheBytes = cacheBytes;
    this.#clock = clock;
  }

  /**
   * A replay loads the blocks that begin in the same range of this size. It shrinks for many
   * partitions, whose half-read ranges would push each other out of the cache, and for a low rate.
   */
  get rangeBytes(): number {
    const mostBytes = Math.min(this.#shareBytes / 3, this.#throttle.burstBytes);
    const fitting = 2 ** Math.floor(Math.log2(mostBytes));
    return Math.max(MIN_RANGE_BYTES, Math.min(fitting, MAX_RANGE_BYTES));
  }

  at(folder: string, offset: number): Replay | undefined {
    const replay = this.#ends.get(folder + offset);
    // A read of a key may begin by chance where a replay has passed long ago.
    const isOld = replay && this.#clock.monotonicMs() - replay.readMs >= UNUSED_MS;
    return isOld ? undefined : replay;
  }

  /** Call it before `rangeBytes`. */
  count(folder: string, chunkBytes: number): void {
    if (chunkBytes > MIN_RANGE_BYTES) this.#partitions.set(folder, this.#clock.monotonicMs());
  }

  /** Notes the end of a read. The read-ahead doubles with each range that is read quickly. */
  advance(folder: string, offset: number, known: Replay | undefined, endsRange: boolean): void {
    const nowMs = this.#clock.monotonicMs();
    const reads = (known?.reads ?? 0) + 1;
    let replay = { rangesAhead: 1, sinceMs: nowMs, ...known, reads, readMs: nowMs };
    if (endsRange) {
      const ranges = Math.min(
        2 * replay.rangesAhead || 1,
        MAX_RANGES_AHEAD,
        AHEAD_MS / (nowMs - replay.sinceMs),
        this.#shareBytes / 2 / this.rangeBytes,
      );
      replay = { ...replay, rangesAhead: Math.floor(ranges), sinceMs: nowMs };
    }
    this.#ends.set(folder + offset, replay);
  }

  expire(): void {
    const nowMs = this.#clock.monotonicMs();
    for (const [folder, readMs] of this.#partitions)
      if (nowMs - readMs >= UNUSED_MS) this.#partitions.delete(folder);
  }

  get #shareBytes(): number {
    return this.#cacheBytes / this.#partitions.size;
  }
}
