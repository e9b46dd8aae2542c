import type { BrokerApi } from '../broker/broker-api.ts';
import type { Clock, Timer, Timers } from '../env/ports.ts';
import type { Caller } from '../model/caller.ts';

type Charge = BrokerApi['quotas']['charge'];

export interface ThrottleParts {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly quotas: BrokerApi['quotas'];
}

export interface ThrottleEvents {
  onFree(): void;
  /** Called each second of a wait, so that the client can be told that the broker is alive. */
  onWaiting?(): void;
}

const LOOK_MS = 1_000;

/**
 * Makes one stream or connection wait for a quota. It waits off the debt as it was at its own last charge, so
 * those that share a quota take turns.
 */
export class Throttle {
  readonly #client: Omit<Caller, 'signal'>;
  readonly #key: Parameters<Charge>[1];
  readonly #parts: ThrottleParts;
  readonly #events: ThrottleEvents;
  #untilMs = 0;
  #timer: Timer | undefined;
  #isClosed = false;

  constructor(
    client: Omit<Caller, 'signal'>,
    key: Parameters<Charge>[1],
    parts: ThrottleParts,
    events: ThrottleEvents,
  ) {
    this.#client = client;
    this.#key = key;
    this.#parts = parts;
    this.#events = events;
  }

  get isWaiting(): boolean {
    return this.#timer !== undefined;
  }

  /** A new stream charges 0, and so takes over the debt of those before it. */
  charge(amount: number): void {
    const waitMs = this.#parts.quotas.charge(this.#client, this.#key, amount);
    if (waitMs === 0 || this.#isClosed) return;
    this.#untilMs = this.#parts.clock.monotonicMs() + waitMs;
    this.#timer ??= this.#lookAfter(waitMs);
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #lookAfter(waitMs: number): Timer {
    const { clock, timers, quotas } = this.#parts;
    return timers.after(Math.min(waitMs, LOOK_MS), () => {
      // The quota may have been raised.
      const debtMs = quotas.charge(this.#client, this.#key, 0);
      const restMs = Math.min(debtMs, this.#untilMs - clock.monotonicMs());
      this.#timer = restMs >= 1 ? this.#lookAfter(restMs) : undefined;
      if (this.isWaiting) this.#events.onWaiting?.();
      else this.#events.onFree();
    });
  }
}
