import { Chain, type Link } from '../chain.ts';
import type { Deadline } from '../deadline.ts';

/** A call that runs, or waits until it is the first of all its names. */
interface Waiter {
  readonly places: [name: string, Link<Waiter>][];
  /** For how many names it is not the first. */
  behind: number;
  start: (() => void) | undefined;
}

/**
 * Lets the calls that share a name run one after the other, in the order in which they were made.
 */
export class KeyedMutex {
  readonly #lines = new Map<string, Chain<Waiter>>();

  isHeld(name: string): boolean {
    return this.#lines.has(name);
  }

  /** A call takes all its names at once, so no two calls can wait for each other. */
  async run<T>(names: readonly string[], deadline: Deadline, work: () => Promise<T>): Promise<T> {
    const waiter = this.#join(names);
    try {
      if (waiter.behind > 0)
        await deadline.race(new Promise<void>((resolve) => (waiter.start = resolve)));
      return await work();
    } finally {
      this.#leave(waiter);
    }
  }

  #join(names: readonly string[]): Waiter {
    const waiter: Waiter = { places: [], behind: 0, start: undefined };
    for (const name of names) {
      const line = this.#lines.get(name) ?? new Chain();
      if (line.last === waiter) continue;
      if (line.size > 0) waiter.behind++;
      else this.#lines.set(name, line);
      waiter.places.push([name, line.push(waiter)]);
    }
    return waiter;
  }

  #leave(waiter: Waiter): void {
    for (const [name, link] of waiter.places) {
      const line = this.#lines.get(name)!;
      const wasFirst = line.first === waiter;
      line.remove(link);
      const next = line.first;
      if (next === undefined) this.#lines.delete(name);
      else if (wasFirst && --next.behind === 0) next.start!();
    }
  }
}
