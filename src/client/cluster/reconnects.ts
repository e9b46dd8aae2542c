import type { Random } from '../../env/ports.ts';
import { retryMs } from '../backoff.ts';

/** The reconnect backoff of each node whose stream was lost. */
export class Reconnects {
  readonly #random: Random;
  readonly #waits = new Map<number, { readonly attempts: number; readonly atMs: number }>();

  constructor(random: Random) {
    this.#random = random;
  }

  /** Monotonic time in ms of the next allowed attempt; in the far past without a backoff. */
  atMs(nodeId: number): number {
    return this.#waits.get(nodeId)?.atMs ?? Number.NEGATIVE_INFINITY;
  }

  /** The node could not be reached, or its stream was lost. Returns when it is tried again. */
  postpone(nodeId: number, nowMs: number): number {
    const attempts = this.#waits.get(nodeId)?.attempts ?? 0;
    const atMs = nowMs + retryMs(attempts, this.#random);
    this.#waits.set(nodeId, { attempts: attempts + 1, atMs });
    return atMs;
  }

  /** Resets the backoff: the node has sent a message. */
  reached(nodeId: number): void {
    this.#waits.delete(nodeId);
  }
}
