import { chainOf, type Workload } from './workloads.ts';

/** Counts handled records. It throws unless each runs once, in order, and within the concurrency. */
export class Tally {
  finished = 0;
  #running = 0;
  readonly #workload: Workload;
  /** By id: the record before it in its chain, or -1. */
  readonly #previous: Int32Array;
  readonly #states: Uint8Array;

  constructor(workload: Workload) {
    this.#workload = workload;
    this.#states = new Uint8Array(workload.records);
    const lastIds = new Map<number, number>();
    this.#previous = Int32Array.from(this.#states, (_, id) => {
      const chain = chainOf(workload, id);
      const previous = lastIds.get(chain) ?? -1;
      lastIds.set(chain, id);
      return previous;
    });
  }

  begin(id: number): void {
    const previous = this.#previous[id]!;
    if (this.#states[id] !== WAITING) throw new Error(`record ${id} is repeated or unknown`);
    if (previous >= 0 && this.#states[previous] !== FINISHED)
      throw new Error(`record ${id} began before ${previous} had finished`);
    if (++this.#running > this.#workload.concurrency)
      throw new Error(`${this.#running} handlers run at once`);
    this.#states[id] = RUNNING;
  }

  finish(id: number): void {
    this.#states[id] = FINISHED;
    this.#running--;
    this.finished++;
  }
}

const [WAITING, RUNNING, FINISHED] = [0, 1, 2];
