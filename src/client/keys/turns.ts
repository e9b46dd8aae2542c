import type { Deadline } from '../deadline.ts';

/** Lets the calls that share a name run one after the other, in the order in which they were made. */
export class Turns {
  /** By name: resolves when its newest call and all before it have ended. */
  readonly #last = new Map<string, Promise<void>>();

  /** A call takes all its names at once, so no two calls can wait for each other. */
  async run<T>(names: readonly string[], deadline: Deadline, work: () => Promise<T>): Promise<T> {
    const earlier = names.flatMap((name) => this.#last.get(name) ?? []);
    const ready = earlier.length === 0 ? undefined : Promise.all(earlier);
    const { promise: ended, resolve } = Promise.withResolvers<void>();
    for (const name of names) this.#last.set(name, ended);
    const leave = (): void => {
      for (const name of names) if (this.#last.get(name) === ended) this.#last.delete(name);
      resolve();
    };
    try {
      if (ready !== undefined) await deadline.race(ready);
      return await work();
    } finally {
      // A call that gives up waiting must not let its successor overtake the earlier ones.
      if (ready === undefined) leave();
      else void ready.then(leave);
    }
  }
}
