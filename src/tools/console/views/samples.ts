import { mapLimited } from '../../../base/env/concurrency.ts';

/** A description costs several calls, so more things than these take turns. */
const PER_SAMPLE = 50;
const AT_A_TIME = 8;

/** The last description of each of many things, by name. It is undefined if it has failed. */
export class Samples<Description> {
  /** In the order in which they were sampled. */
  readonly #described = new Map<string, Description | undefined>();

  of(name: string): Description | undefined {
    return this.#described.get(name);
  }

  /**
   * Describes the new names, and then those that have waited longest. It forgets all that are not
   * named.
   */
  async take(
    names: ReadonlySet<string>,
    describe: (name: string) => Promise<Description | undefined>,
  ): Promise<void> {
    for (const name of this.#described.keys()) if (!names.has(name)) this.#described.delete(name);
    const unseen = [...names].filter((name) => !this.#described.has(name));
    const due = [...unseen, ...this.#described.keys()].slice(0, PER_SAMPLE);
    await mapLimited(due, AT_A_TIME, async (name) => {
      const description = await describe(name);
      this.#described.delete(name);
      this.#described.set(name, description);
    });
  }
}
