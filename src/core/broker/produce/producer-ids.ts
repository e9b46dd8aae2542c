import { type ProducerId, producerId } from '../../../base/model/ids.ts';

/** The number of ids that the broker reserves at a time. */
const BLOCK = 1000;

/**
 * Hands out producer ids from blocks of the controller. What is left of a block is lost when the
 * broker ends: an id is never handed out twice.
 */
export class ProducerIds {
  readonly #allocate: (count: number) => Promise<ProducerId>;
  #next = 0;
  #end = 0;
  /** The running request for the next block, which all callers share. */
  #refill: Promise<void> | null = null;

  constructor(allocate: (count: number) => Promise<ProducerId>) {
    this.#allocate = allocate;
  }

  /** @param above an id from any broker. If this one's block is older, it takes a new one. */
  async next(above = -1): Promise<ProducerId> {
    // A block that is on its way may be older, too.
    if (this.#next <= above) await this.#refill;
    if (this.#next <= above) this.#next = this.#end;
    // More than a block of callers may have waited for one block, hence the loop.
    while (this.#next === this.#end) {
      this.#refill ??= this.#allocate(BLOCK)
        .then((first) => {
          this.#next = first;
          this.#end = first + BLOCK;
        })
        .finally(() => {
          this.#refill = null;
        });
      await this.#refill;
    }
    return producerId(this.#next++);
  }
}
