import type { StateBudget, StateHolder, StatePool } from './state-budget.ts';
import { OVERDRAFT_SHARE, STATE_STEPS, type StateStep } from './state-steps.ts';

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
    return this.hasReached(STATE_STEPS.refuseEntries);
  }

  hasReached(step: StateStep): boolean {
    return this.#pool.hasReached(step, this.kind, 1);
  }

  /** On a full node, a user of this kind may still hold a quarter of what is left of the overdraft. */
  isSmallUser(heldBytes: number): boolean {
    return heldBytes < (OVERDRAFT_SHARE * this.#pool.limitBytes - this.#pool.heldBytes()) / 4;
  }

  /** The message of a refusal. It names no other holder, which the caller may have no right to see. */
  whyRefused(what: string, remedy: string): string {
    return `the node has no memory for ${what}, as its state takes all ${this.#pool.limitBytes} bytes of state.heap.bytes; ${remedy}, or give the node more memory`;
  }
}
