import type { Clock, Timers } from '../../base/env/ports.ts';
import type { Caller } from '../../base/model/caller.ts';
import { QuotaWait } from '../../core/broker/limits/quota-wait.ts';
import type { QuotaKey } from '../../core/metadata/access.ts';
import type { BrokerApi } from '../broker-api.ts';

/**
 * Knows whether the client of a connection is over a quota. The debt itself is the broker's, so it
 * outlasts a connection.
 */
export class ConnectionThrottle {
  readonly #quotas: BrokerApi['quotas'];
  readonly #env: { readonly clock: Clock; readonly timers: Timers };
  readonly #onEnd: () => void;
  #wait: (PromiseWithResolvers<void> & { readonly timer: QuotaWait }) | undefined;
  /** The quota whose wait the connection has just served. */
  #served: QuotaKey | undefined;
  #isStopped = false;

  constructor(
    quotas: BrokerApi['quotas'],
    env: { readonly clock: Clock; readonly timers: Timers },
    onEnd: () => void,
  ) {
    this.#quotas = quotas;
    this.#env = env;
    this.#onEnd = onEnd;
  }

  get isOn(): boolean {
    return this.#wait !== undefined;
  }

  /** Resolves when the client need not wait any more, or its connection has ended. */
  get ended(): Promise<void> {
    return this.#wait?.promise ?? Promise.resolve();
  }

  /** Counts `amount`, and returns the milliseconds for which the client has to wait. */
  charge(caller: Caller, key: QuotaKey, amount: number): number {
    const waitMs = this.#quotas.charge(caller, key, amount);
    if (waitMs === 0 || this.isOn || this.#isStopped) return waitMs;
    const timer: QuotaWait = new QuotaWait({
      ...this.#env,
      debtMs: () => this.#quotas.charge(caller, key, 0),
      onLook: () => {
        if (timer.isOn) return;
        this.#served = key;
        this.#release();
        this.#onEnd();
      },
    });
    this.#wait = { ...Promise.withResolvers<void>(), timer };
    timer.waitFor(waitMs);
    return waitMs;
  }

  /**
   * Whether a request must wait for a debt, which may be that of other or earlier connections.
   * After one wait it goes through, as in Kafka. Otherwise the connection that wakes first would
   * keep the others waiting for ever.
   */
  holdsBack(caller: Caller, key: QuotaKey): boolean {
    if (this.isOn) return true;
    const hasServed = this.#served === key;
    this.#served = undefined;
    return !hasServed && this.charge(caller, key, 0) > 0;
  }

  stop(): void {
    this.#isStopped = true;
    this.#release();
  }

  #release(): void {
    this.#wait?.timer.cancel();
    this.#wait?.resolve();
    this.#wait = undefined;
  }
}
