import type { Http2Session } from 'node:http2';
import type { Timer, Timers } from '../../env/ports.ts';

const TICK_MS = 10_000;
/** A longer time between two looks means that the process did not run. */
const PAUSE_MS = 30_000;
const PING_MS = 1_000;

/**
 * Checks a connection after its process was frozen, as a serverless function is between requests.
 * A NAT or balancer may have dropped it meanwhile without a word, and the keepalive would take 10 s
 * to find that out.
 */
export class ThawCheck {
  readonly #wallMs: () => number;
  readonly #timers: Timers;
  readonly #session: () => Http2Session | undefined;
  #lookedMs = 0;
  #tick: Timer | undefined;

  /** @param wallMs the monotonic clock may stand still in a frozen process */
  constructor(wallMs: () => number, timers: Timers, session: () => Http2Session | undefined) {
    this.#wallMs = wallMs;
    this.#timers = timers;
    this.#session = session;
  }

  /** Call this before each use of the connection. */
  look(): void {
    const nowMs = this.#wallMs();
    if (nowMs - this.#lookedMs > PAUSE_MS) this.#ping();
    this.#lookedMs = nowMs;
    if (this.#tick !== undefined) return;
    this.#tick = this.#timers.after(TICK_MS, () => {
      this.#tick = undefined;
      if (this.#session() !== undefined) this.look();
    });
    this.#tick.unref();
  }

  stop(): void {
    this.#tick?.cancel();
  }

  #ping(): void {
    const session = this.#session();
    if (session === undefined || session.destroyed) return;
    const { bytesRead } = session.socket;
    // The response may wait behind other data, and this process may be too busy to have read any.
    const check = (): void => {
      if (!session.destroyed && session.socket.bytesRead === bytesRead) session.destroy();
    };
    session.ping(() => {});
    this.#timers.after(PING_MS, () => this.#timers.nextTurn(check)).unref();
  }
}
