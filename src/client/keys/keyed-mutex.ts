import type { Deadline } from '../deadline.ts';

/** A call that has not left yet. It leaves when it and all calls before it have ended. */
interface Waiter {
  /** Made by the first call that waits for it. Most calls have no successor. */
  left: PromiseWithResolvers<void> | undefined;
}

/**
 * Lets the calls that share a name run one after the other, in the order in which they were made.
 */
export class KeyedMutex {
  /** The newest call of each name. */
  readonly #last = new Map<string, Waiter>();

  isHeld(name: string): boolean {
    return this.#last.has(name);
  }

  /** A call takes all its names at once, so no two calls can wait for each other. */
  async run<T>(names: readonly string[], deadline: Deadline, work: () => Promise<T>): Promise<T> {
    const waiter: Waiter = { left: undefined };
    const ready = this.#join(names, waiter);
    try {
      if (ready !== undefined) await deadline.race(ready);
      return await work();
    } finally {
      // A call that gives up waiting must not let its successor overtake the earlier ones.
      if (ready === undefined) this.#leave(names, waiter);
      else void ready.then(() => this.#leave(names, waiter));
    }
  }

  /** Returns a promise if there are earlier calls to wait for. */
  #join(names: readonly string[], waiter: Waiter): Promise<unknown> | undefined {
    const earlier: Promise<void>[] = [];
    for (const name of names) {
      const before = this.#last.get(name);
      this.#last.set(name, waiter);
      if (before === undefined || before === waiter) continue;
      before.left ??= Promise.withResolvers();
      earlier.push(before.left.promise);
    }
    return earlier.length === 0 ? undefined : Promise.all(earlier);
  }

  #leave(names: readonly string[], waiter: Waiter): void {
    for (const name of names) if (this.#last.get(name) === waiter) this.#last.delete(name);
    waiter.left?.resolve();
  }
}
