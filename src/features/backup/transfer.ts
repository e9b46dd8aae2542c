import { delay } from '../../base/env/abortable.ts';
import type { Env } from '../../base/env/ports.ts';

export type BackupEnv = Pick<Env, 'clock' | 'timers' | 'random'>;

/** How many partitions or files are worked on at a time. Each has two chunks in memory. */
export const AT_A_TIME = 4;

/** Counts the bytes that a command moves, and keeps them below a rate. */
export class Transfer {
  doneBytes = 0;
  /** An estimate, which may change. */
  totalBytes = 0;
  readonly bytesPerSecond: number;
  readonly #env: BackupEnv;
  /** When the bytes so far are paid for. */
  #paidMs = 0;

  constructor(env: BackupEnv, bytesPerSecond: number = Number.POSITIVE_INFINITY) {
    this.#env = env;
    this.bytesPerSecond = bytesPerSecond;
  }

  /** Resolves when the rate allows more. */
  async moved(bytes: number, signal: AbortSignal | undefined): Promise<void> {
    this.doneBytes += bytes;
    signal?.throwIfAborted();
    const nowMs = this.#env.clock.monotonicMs();
    const costMs = (1000 * bytes) / this.bytesPerSecond;
    // The time that these bytes have taken counts, but a pause earns nothing.
    this.#paidMs = Math.max(
      this.#paidMs + costMs,
      this.doneBytes === bytes ? nowMs + costMs : nowMs,
    );
    if (this.#paidMs > nowMs) await delay(this.#paidMs - nowMs, this.#env.timers, signal);
  }
}
