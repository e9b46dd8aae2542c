import type { Timers } from '../../src/base/env/ports.ts';
import type { DatabaseStore } from '../../src/client/api/projection.ts';

/** The changes of a transaction, which others see after its commit. */
export interface MemoryTransaction<Row> {
  rows: Row[];
  text: string;
}

/**
 * The rows and the checkpoint of one named projection. As in PostgreSQL, an update locks the
 * checkpoint until the transaction ends, and an idle transaction is ended after its time.
 */
export class MemoryDatabase<Row = unknown> {
  rows: readonly Row[] = [];
  text = '';
  /** Called after each commit, with the text from before it. */
  onCommit: (before: string) => void = () => {};
  /** Whoever calls the database may be slow, or frozen. */
  readonly store: DatabaseStore<MemoryTransaction<Row>> = this.storeOf(async () => {});
  readonly #timers: Timers | undefined;
  #lock: { readonly tx: object; readonly freed: PromiseWithResolvers<void> } | undefined;

  /** Without timers, no transaction is ended. */
  constructor(timers?: Timers) {
    this.#timers = timers;
  }

  /** The optional `lock` of a store. */
  async lock(tx: MemoryTransaction<Row>): Promise<string> {
    while (this.#lock !== undefined) await this.#lock.freed.promise;
    this.#lock = { tx, freed: Promise.withResolvers() };
    return this.text;
  }

  /** @param step awaited before and after each statement */
  storeOf(step: () => Promise<void>): DatabaseStore<MemoryTransaction<Row>> {
    const limits = new WeakMap<object, number>();
    return {
      load: async () => {
        await step();
        const { text } = this;
        await step();
        return text;
      },
      transaction: async (work, { idleTimeoutMs }) => {
        const tx = { rows: [], text: '' };
        limits.set(tx, idleTimeoutMs);
        try {
          await work(tx);
          await step();
          if (this.#lock?.tx !== tx) throw new Error('the database has ended the transaction');
          const before = this.text;
          [this.rows, this.text] = [tx.rows, tx.text];
          this.onCommit(before);
        } finally {
          this.#unlock(tx);
        }
        await step();
      },
      compareAndSet: async (tx, { expected, next }) => {
        await step();
        if (this.text !== expected) return false;
        while (this.#lock !== undefined && this.#lock.tx !== tx) await this.#lock.freed.promise;
        if (this.text !== expected) return false;
        this.#lock ??= { tx, freed: Promise.withResolvers() };
        const timer = this.#timers?.after(limits.get(tx)!, () => this.#unlock(tx));
        void this.#lock.freed.promise.then(() => timer?.cancel());
        Object.assign(tx, { rows: [...this.rows], text: next });
        await step();
        return true;
      },
    };
  }

  #unlock(tx: object): void {
    if (this.#lock?.tx !== tx) return;
    this.#lock.freed.resolve();
    this.#lock = undefined;
  }
}
