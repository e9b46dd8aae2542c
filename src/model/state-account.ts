import type { StateBudget, StateHolder, StatePool } from './state-budget.ts';

/** A kind below this share of the budget is not why it is full, and is not refused. */
const RESERVED_SHARE = 0.02;
const MIN_RESERVED_BYTES = 256 * 1024;
/** On a full node, a user of a kind may hold a quarter of what is left below this share. */
const OVERDRAFT_SHARE = 1.1;

/** State in the node's budget that cannot be evicted. Its owner refuses new things when it is full. */
export class StateAccount implements StateHolder {
  readonly kind: string;
  readonly name: string;
  readonly #pool: StatePool;

  constructor(budget: StateBudget, kind: string, name: string) {
    this.kind = kind;
    this.name = name;
    this.#pool = budget.heap;
  }

  /** Sets its total. */
  charge(bytes: number): void {
    this.#pool.charge(this, bytes);
  }

  get isFull(): boolean {
    const pool = this.#pool;
    const reservedBytes = Math.max(MIN_RESERVED_BYTES, RESERVED_SHARE * pool.limitBytes);
    return pool.heldBytes(this.kind) >= reservedBytes && !pool.admits(1);
  }

  /** Whether a user that holds so much of this kind may grow although the node is full. */
  isSmallUser(heldBytes: number): boolean {
    return heldBytes < (OVERDRAFT_SHARE * this.#pool.limitBytes - this.#pool.heldBytes()) / 4;
  }

  /** The message of a refusal. It names no other holder, which the caller may have no right to see. */
  whyRefused(what: string, remedy: string): string {
    return `the node has no memory for ${what}, as its state takes all ${this.#pool.limitBytes} bytes of state.heap.bytes; ${remedy}, or give the node more memory`;
  }
}
