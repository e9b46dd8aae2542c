interface Waiter {
  readonly index: number;
  resolve(): void;
  reject(error: Error): void;
}

/** Callers that wait until the log is applied up to an index. */
export class IndexWaiters {
  #waiters: Waiter[] = [];

  wait(index: number): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#waiters.push({ index, resolve, reject });
    });
  }

  /** Everything up to here is applied. */
  reached(index: number): void {
    const waiters = this.#waiters;
    if (waiters.length === 0) return;
    this.#waiters = waiters.filter((waiter) => waiter.index > index);
    for (const waiter of waiters) if (waiter.index <= index) waiter.resolve();
  }

  /** Rejects all waiting callers, as this node will not learn the outcome. */
  fail(error: Error): void {
    const waiters = this.#waiters;
    this.#waiters = [];
    for (const waiter of waiters) waiter.reject(error);
  }
}
