/**
 * Lets callers share round trips. Each caller gets the result of a round that began after its call,
 * and one round is under way at a time.
 */
export class SharedRound {
  readonly #run: () => Promise<boolean>;
  #last: Promise<unknown> = Promise.resolve();
  #next: Promise<boolean> | undefined;

  /** @param run never rejects */
  constructor(run: () => Promise<boolean>) {
    this.#run = run;
  }

  join(): Promise<boolean> {
    if (this.#next !== undefined) return this.#next;
    const next = this.#last.then(() => {
      this.#next = undefined;
      return this.#run();
    });
    this.#next = next;
    this.#last = next;
    return next;
  }
}
