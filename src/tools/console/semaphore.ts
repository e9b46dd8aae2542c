import { Refusal } from './refusal.ts';

/** Bounds the calls that run at a time, in all and for each owner. */
export class Semaphore {
  readonly #max: number;
  readonly #maxOfOwner: number;
  readonly #owners: (string | undefined)[] = [];

  constructor(max: number, maxOfOwner: number) {
    this.#max = max;
    this.#maxOfOwner = maxOfOwner;
  }

  /**
   * Returns how to give the slot back.
   *
   * @param owner undefined for visitors who cannot be told apart
   */
  take(owner: string | undefined): () => void {
    const own = owner === undefined ? 0 : this.#owners.filter((each) => each === owner).length;
    if (this.#owners.length >= this.#max || own >= this.#maxOfOwner)
      throw new Refusal(429, 'the console is busy; try again');
    this.#owners.push(owner);
    return () => void this.#owners.splice(this.#owners.indexOf(owner), 1);
  }
}
