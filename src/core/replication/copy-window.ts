import type { Timers } from '../../base/env/ports.ts';
import type { Offset } from '../../base/model/ids.ts';

interface Push {
  readonly endOffset: Offset;
  readonly bytes: number;
}

/** So much may wait in front of new records. */
const QUEUED_BYTES = 256 * 1024;
/** What may be on the wire for each millisecond of a round trip, and at most: half of a follower's credit. */
const WIRE_BYTES_PER_MS = 100_000;
const MAX_WIRE_BYTES = 8 * 1024 * 1024;
/** A little more than a round trip counts, or the window would stop growing before the link is busy. */
const GAIN = 1.25;

/**
 * Limits the old records that a follower was sent and has not flushed, because new records queue
 * behind them. What the follower has flushed during the last round trip can be on the wire in
 * addition, without a queue. So the window grows with the distance, but not past a slow link or disk.
 */
export class CopyWindow {
  readonly #timers: Timers;
  readonly #roundTripMs: () => number;
  /** By session. */
  readonly #pushes = new Map<number, Push[]>();
  #bytes = 0;
  #flushedLatelyBytes = 0;
  #maxWireBytes = 0;

  constructor(timers: Timers, roundTripMs: () => number = () => 0) {
    this.#timers = timers;
    this.#roundTripMs = roundTripMs;
  }

  get isFull(): boolean {
    return this.#bytes >= QUEUED_BYTES + Math.min(this.#flushedLatelyBytes, this.#maxWireBytes);
  }

  sent(session: number, endOffset: Offset, bytes: number): void {
    const pushes = this.#pushes.get(session) ?? [];
    pushes.push({ endOffset, bytes });
    this.#pushes.set(session, pushes);
    this.#bytes += bytes;
  }

  /** Stops counting the records below an offset. */
  release(session: number, below: number): void {
    const pushes = this.#pushes.get(session);
    if (pushes === undefined) return;
    const before = this.#bytes;
    while (pushes.length > 0 && pushes[0]!.endOffset <= below) this.#bytes -= pushes.shift()!.bytes;
    if (pushes.length === 0) this.#pushes.delete(session);
    if (this.#bytes < before && Number.isFinite(below)) this.#flushed(before - this.#bytes);
  }

  #flushed(bytes: number): void {
    const ms = Math.floor(this.#roundTripMs());
    this.#maxWireBytes = Math.min(MAX_WIRE_BYTES, ms * WIRE_BYTES_PER_MS);
    if (ms === 0) return;
    this.#flushedLatelyBytes += bytes;
    this.#timers.after(Math.ceil(GAIN * ms), () => {
      this.#flushedLatelyBytes -= bytes;
    });
  }
}
