import type { Clock, Timer, Timers } from '../../../base/env/ports.ts';
import { ApiError, Errors } from '../../../base/model/errors.ts';
import type { Background } from '../../../base/telemetry/background.ts';

export interface StalenessDeps {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly background: Background;
  /** Resolves when this node has all metadata that were committed at the call. */
  catchUp(signal: AbortSignal): Promise<void>;
  /** The metadata have become stale. */
  onChange(): void;
}

const MAX_INTERVAL_MS = 5_000;

/**
 * Knows whether the broker may have missed a revocation. An answered heartbeat would not prove the
 * opposite, as the metadata come over another stream.
 */
export class Staleness {
  readonly #maxMs: number;
  readonly #deps: StalenessDeps;
  readonly #error: ApiError;
  #staleAtMs = Number.POSITIVE_INFINITY;
  #watching: AbortController | undefined;
  #alarm: Timer | undefined;
  #next: Timer | undefined;

  constructor(maxMs: number, deps: StalenessDeps) {
    this.#maxMs = maxMs;
    this.#deps = deps;
    const detail = `this broker has not heard the controller for ${maxMs} ms (access.max.staleness.ms), so it may have missed a revocation`;
    this.#error = new ApiError(Errors.STALE_METADATA, detail);
  }

  /**
   * The error for requests while the access data are stale. Reads the clock, because a process that
   * was frozen handles requests before its timers.
   */
  get error(): ApiError | undefined {
    if (this.#watching === undefined) return undefined;
    return this.#deps.clock.monotonicMs() < this.#staleAtMs ? undefined : this.#error;
  }

  watch(isOn: boolean): void {
    if (isOn === (this.#watching !== undefined)) return;
    this.#watching?.abort();
    this.#alarm?.cancel();
    this.#next?.cancel();
    this.#watching = isOn ? new AbortController() : undefined;
    if (this.#watching === undefined) return;
    this.#currentAt(this.#deps.clock.monotonicMs());
    this.#askLater(this.#watching.signal, this.#intervalMs);
  }

  get #intervalMs(): number {
    return Math.min(this.#maxMs / 4, MAX_INTERVAL_MS);
  }

  #currentAt(ms: number): void {
    this.#staleAtMs = ms + this.#maxMs;
    this.#alarm?.cancel();
    this.#arm();
  }

  #arm(): void {
    const { clock, timers, onChange } = this.#deps;
    const restMs = Math.max(this.#staleAtMs - clock.monotonicMs(), 1);
    this.#alarm = timers.after(restMs, () => (this.error === undefined ? this.#arm() : onChange()));
  }

  #askLater(signal: AbortSignal, delayMs: number): void {
    const { timers, background } = this.#deps;
    this.#next = timers.after(delayMs, () => background('confirm the metadata', this.#ask(signal)));
  }

  async #ask(signal: AbortSignal): Promise<void> {
    const { clock, catchUp } = this.#deps;
    const beganMs = clock.monotonicMs();
    try {
      await catchUp(signal);
      if (!signal.aborted) this.#currentAt(beganMs);
    } catch (error) {
      if (!signal.aborted && !(error instanceof ApiError)) throw error;
    } finally {
      // After a long wait the response is old already.
      const restMs = this.#intervalMs - (clock.monotonicMs() - beganMs);
      if (!signal.aborted) this.#askLater(signal, Math.max(restMs, 0));
    }
  }
}
