import { delay } from '../../base/env/abortable.ts';
import type { Clock, Timers } from '../../base/env/ports.ts';
import type { Caller } from '../../base/model/caller.ts';
import { ApiError, Errors } from '../../base/model/errors.ts';
import { LOOK_MS, QuotaWait } from '../../core/broker/limits/quota-wait.ts';
import type { BrokerApi } from '../broker-api.ts';

type Charge = BrokerApi['quotas']['charge'];

export interface ThrottleDeps {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly quotas: BrokerApi['quotas'];
}

export interface ThrottleEvents {
  onFree(): void;
  /**
   * Called about once a second while there are waits, so that the client can be told that the
   * broker is alive.
   */
  onWaiting?(): void;
}

const SLICES_PER_SECOND = 10;

/**
 * Makes one stream or connection wait for a quota. It waits off the debt as it was at its own last
 * charge, so those that share a quota take turns.
 */
export class Throttle {
  readonly #client: Omit<Caller, 'signal'>;
  readonly #key: Parameters<Charge>[1];
  readonly #deps: ThrottleDeps;
  readonly #events: ThrottleEvents;
  readonly #wait: QuotaWait;
  #toldMs = Number.NEGATIVE_INFINITY;
  #isClosed = false;

  constructor(
    client: Omit<Caller, 'signal'>,
    key: Parameters<Charge>[1],
    deps: ThrottleDeps,
    events: ThrottleEvents,
  ) {
    this.#client = client;
    this.#key = key;
    this.#deps = deps;
    this.#events = events;
    const { clock, timers, quotas } = deps;
    const debtMs = (): number => quotas.charge(client, key, 0);
    this.#wait = new QuotaWait({ clock, timers, debtMs, onLook: () => this.#looked() });
  }

  get isWaiting(): boolean {
    return this.#wait.isOn;
  }

  /** The most that should be sent at once, so that the rate is even; infinite without a quota. */
  get sliceBytes(): number {
    return Math.ceil(this.#deps.quotas.rateOf(this.#client, this.#key) / SLICES_PER_SECOND);
  }

  /** A new stream charges 0, and so takes over the debt of those before it. */
  charge(amount: number): void {
    const waitMs = this.#deps.quotas.charge(this.#client, this.#key, amount);
    if (waitMs > 0 && !this.#isClosed) this.#wait.waitFor(waitMs);
  }

  close(): void {
    this.#isClosed = true;
    this.#wait.cancel();
  }

  #looked(): void {
    const nowMs = this.#deps.clock.monotonicMs();
    if (nowMs - this.#toldMs >= LOOK_MS / 2) {
      this.#toldMs = nowMs;
      this.#events.onWaiting?.();
    }
    if (!this.isWaiting) this.#events.onFree();
  }
}

/** Less than a client waits for one attempt. */
export const MAX_CALL_WAIT_MS = 2_000;

/**
 * Charges a unary call, and lets it wait off the debt that it has found. It has a deadline, so with
 * a large debt it is refused after a while, and is not charged.
 */
export async function throttleCall(
  caller: Caller,
  key: Parameters<Charge>[1],
  amount: number,
  { quotas, timers }: ThrottleDeps,
): Promise<void> {
  const debtMs = quotas.charge(caller, key, 0);
  if (debtMs > MAX_CALL_WAIT_MS) {
    await delay(LOOK_MS, timers, caller.signal);
    throw new ApiError(Errors.THROTTLING_QUOTA_EXCEEDED, `${caller.principal} is over its ${key}`);
  }
  quotas.charge(caller, key, amount);
  if (debtMs > 0) await delay(debtMs, timers, caller.signal);
}

interface Payload {
  readonly key?: Uint8Array | null | undefined;
  readonly value?: Uint8Array | null | undefined;
  readonly headers: readonly {
    readonly key: string;
    readonly value?: Uint8Array | null | undefined;
  }[];
}

/** About what a record takes in a batch beside its payload, so that empty ones count, too. */
const RECORD_BYTES = 8;

/** What a quota counts for records that travel without a batch. */
export function payloadBytes(records: readonly Payload[]): number {
  let bytes = 0;
  for (const { key, value, headers } of records) {
    bytes += RECORD_BYTES + (key?.length ?? 0) + (value?.length ?? 0);
    for (const header of headers) bytes += header.key.length + (header.value?.length ?? 0);
  }
  return bytes;
}
