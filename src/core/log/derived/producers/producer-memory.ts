import type { Clock } from '../../../../base/env/ports.ts';
import { Errors } from '../../../../base/model/errors.ts';
import type { Refusal } from '../../../../base/model/refusal.ts';
import type { StateHolder, StatePool } from '../../../../base/model/state-budget.ts';
import { STATE_STEPS } from '../../../../base/model/state-steps.ts';
import type { ParkedProducers } from './parked-producers.ts';
import { type ProducerTable, RETRY_MS } from './producer-table.ts';

const KIND = 'producers';
const MIB = 1024 ** 2;

/** A replica with less parks nothing: it is not the cause. */
const MIN_PARKING_BYTES = 8192;
/** So many producers are encoded, or searched, in a few milliseconds. */
const MAX_PARKED_BYTES = MIB;
/** Finding the oldest entry of a map is slow after many deletions, so they leave in groups. */
const GROUP_SHARE = 1 / 64;
const AGING_INTERVAL_MS = 1000;

/** Why the node takes no new producer; `null` if it does. */
export function refuseNewProducer(
  pool: StatePool,
  step: 'refuseProducerIds' | 'refuseProducers',
): Refusal | null {
  if (!pool.hasReached(STATE_STEPS[step], KIND)) return null;
  const [held, limit] = [pool.heldBytes(KIND), pool.limitBytes].map((bytes) =>
    Math.ceil(bytes / MIB),
  );
  const detail = `the broker has no memory for a new producer: those of the last ${RETRY_MS / 60_000} minutes take ${held} of ${limit} MiB (state.heap.bytes); retry later, reuse producers, or give the broker more memory`;
  return { error: Errors.BROKER_OVERLOADED, detail };
}

export const ABORTS = 'aborts';

/** Why the node lets no transaction begin in a partition; `null` if it does. */
export function refuseNewTransaction(pool: StatePool): Refusal | null {
  if (!pool.hasReached(STATE_STEPS.refuseTransactions, ABORTS)) return null;
  const detail = `the broker has no memory for a new transaction: the aborted ones that its logs keep take ${Math.ceil(pool.heldBytes(ABORTS) / MIB)} MiB (state.heap.bytes); shorten the retention of their topics, or give the broker more memory`;
  return { error: Errors.BROKER_OVERLOADED, detail };
}

export interface ProducerMemoryDeps {
  readonly pool: StatePool;
  readonly clock: Clock;
  readonly topic: string;
  /** Beyond so many producers, the idle ones are forgotten. */
  readonly idsMax: number;
}

/** Charges the producers of one replica to the node's budget, and keeps them within it. */
export class ProducerMemory {
  readonly #table: ProducerTable;
  readonly #parked: ParkedProducers;
  readonly #deps: ProducerMemoryDeps;
  readonly #recent: StateHolder;
  readonly #idle: StateHolder;
  #agedMs = 0;
  #isReleased = false;

  constructor(table: ProducerTable, parked: ParkedProducers, deps: ProducerMemoryDeps) {
    this.#parked = parked;
    this.#table = table;
    this.#deps = deps;
    this.#recent = {
      kind: KIND,
      name: deps.topic,
      giveWay: () => this.#age(deps.clock.wallMs()) + this.#park(),
    };
    this.#idle = {
      kind: KIND,
      name: deps.topic,
      isCache: true,
      giveWay: (bytes) => this.#forgetIdle(bytes),
    };
  }

  charge(): void {
    if (this.#isReleased) return;
    this.#deps.pool.charge(this.#recent, this.#table.recentBytes);
    this.#deps.pool.charge(this.#idle, this.#table.idleBytes);
  }

  release(): void {
    this.#isReleased = true;
    this.#deps.pool.release(this.#recent);
    this.#deps.pool.release(this.#idle);
  }

  /** Call it after each new producer. A snapshot loads faster than the pool evicts. */
  makeRoom(nowMs: number): void {
    const table = this.#table;
    const { pool, idsMax } = this.#deps;
    this.#age(nowMs);
    const isOver = pool.freeBytes < (1 - STATE_STEPS.parkProducers.full) * pool.limitBytes;
    if (isOver || table.size > idsMax) table.forgetIdle(GROUP_SHARE * table.idleBytes);
    this.charge();
  }

  /** Returns the bytes that have become idle. */
  #age(nowMs: number): number {
    if (Math.abs(nowMs - this.#agedMs) < AGING_INTERVAL_MS) return 0;
    this.#agedMs = nowMs;
    const { recentBytes } = this.#table;
    this.#table.age(nowMs);
    this.#parked.age(nowMs);
    this.charge();
    return recentBytes - this.#table.recentBytes;
  }

  /** The newer half stays, as it has the producers that are at work. Returns the freed bytes. */
  #park(): number {
    const table = this.#table;
    const { recentBytes } = table;
    if (recentBytes < MIN_PARKING_BYTES) return 0;
    for (let left = recentBytes / 2; left > 0; left -= MAX_PARKED_BYTES) {
      if (!this.#deps.pool.hasReached(STATE_STEPS.parkProducers, KIND)) break;
      this.#parked.park(Math.min(left, MAX_PARKED_BYTES));
      this.charge();
    }
    return recentBytes - table.recentBytes;
  }

  /** At most half go at a time, so that the oldest of other replicas go before the newest here. */
  #forgetIdle(wantedBytes: number): number {
    const { idleBytes } = this.#table;
    this.#table.forgetIdle(Math.min(wantedBytes, idleBytes / 2));
    this.charge();
    return idleBytes - this.#table.idleBytes;
  }
}
