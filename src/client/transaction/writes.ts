import { VarveError } from '../errors.ts';
import type { Outbox } from '../producer/outbox.ts';

/**
 * The writes of one transaction. The first that fails dooms it, and ends all others with the same
 * error.
 */
export class Writes {
  readonly #outbox: Pick<Outbox, 'flush' | 'discard'>;
  readonly #explain: (error: unknown) => unknown;
  #failure: { readonly error: unknown } | undefined;
  #failed: AbortController | undefined;
  #isEmpty = true;
  #isOver = false;
  #unsettled = 0;
  #onSettled: (() => void)[] = [];

  /** @param explain turns the error of a write into that of the transaction */
  constructor(outbox: Pick<Outbox, 'flush' | 'discard'>, explain: (error: unknown) => unknown) {
    this.#outbox = outbox;
    this.#explain = explain;
  }

  get failure(): { readonly error: unknown } | undefined {
    return this.#failure;
  }

  /** No broker can have heard of the transaction. */
  get isEmpty(): boolean {
    return this.#isEmpty;
  }

  /** `finish` has resolved. */
  get isOver(): boolean {
    return this.#isOver;
  }

  /** Aborts when the transaction is doomed. */
  get signal(): AbortSignal {
    this.#failed ??= new AbortController();
    return this.#failed.signal;
  }

  /**
   * Begins a write, unless the transaction is doomed. Nobody has to await the result.
   *
   * @param describe adds to the error of this write, if it is the first
   */
  add<T>(write: () => Promise<T>, describe?: (error: unknown) => unknown): Promise<T> {
    let written: Promise<T>;
    try {
      if (this.#failure !== undefined) throw this.#failure.error;
      this.#isEmpty = false;
      written = write();
    } catch (error) {
      written = Promise.reject(error);
    }
    const result = written.catch((error: unknown) => this.#refuse(error, describe));
    this.#unsettled++;
    result.then(this.#settle, this.#settle);
    return result;
  }

  /** Dooms the transaction. Does nothing once it is doomed or over. */
  fail(error: unknown): void {
    if (this.#failure !== undefined || this.#isOver) return;
    this.#failure = { error };
    this.#failed?.abort(error);
    this.#outbox.discard(new VarveError('TRANSACTION_ABORTED', 'the transaction is aborted'));
  }

  /** Resolves when all writes are settled, also those that begin meanwhile. */
  async finish(): Promise<void> {
    while (this.#unsettled > 0) {
      void this.#outbox.flush();
      await new Promise<void>((resolve) => this.#onSettled.push(resolve));
    }
    this.#isOver = true;
  }

  #refuse(error: unknown, describe = (same: unknown): unknown => same): never {
    if (this.#failure === undefined) this.fail(describe(this.#explain(error)));
    throw this.#failure!.error;
  }

  readonly #settle = (): void => {
    if (--this.#unsettled === 0) for (const resolve of this.#onSettled.splice(0)) resolve();
  };
}
