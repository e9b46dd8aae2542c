import type { Deadline } from '../deadline.ts';

/** A call that has not left yet. It leaves when it and all calls before it have ended. */
interface Turn {
  /** Made by the first call that waits for it. Most calls have no successor. */
  left: PromiseWithResolvers<void> | undefined;
}

/**
 * Lets the calls that share a name run one after the other, in the order in which they were made.
 */
export class Turns {
  /** The newest call of each name. */
  readonly #last = new Map<string, Turn>();

  /** A call takes all its names at once, so no two calls can wait for each other. */
  async run<T>(names: readonly string[], deadline: Deadline, work: () => Promise<T>): Promise<T> {
    const turn: Turn = { left: undefined };
    const ready = this.#join(names, turn);
    try {
      if (ready !== undefined) await deadline.race(ready);
      return await work();
    } finally {
      // A call that gives up waiting must not let its successor overtake the earlier ones.
      if (ready === undefined) this.#leave(names, turn);
      else void ready.then(() => this.#leave(names, turn));
    }
  }

  /** Returns a promise if there are earlier calls to wait for. */
  #join(names: readonly string[], turn: Turn): Promise<unknown> | undefined {
    const earlier: Promise<void>[] = [];
    for (const name of names) {
      const before = this.#last.get(name);
      this.#last.set(name, turn);
      if (before === undefined || before === turn) continue;
      before.left ??= Promise.withResolvers();
      earlier.push(before.left.promise);
    }
    return earlier.length === 0 ? undefined : Promise.all(earlier);
  }

  #leave(names: readonly string[], turn: Turn): void {
    for (const name of names) if (this.#last.get(name) === turn) this.#last.delete(name);
    turn.left?.resolve();
  }
}
