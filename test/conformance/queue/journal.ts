import { closeSync, openSync, readSync, writeSync } from 'node:fs';

export const Step = { begun: 0, failed: 1, accepted: 2, confirmed: 3 } as const;
export type Step = (typeof Step)[keyof typeof Step];

/**
 * A file to which all worker processes append their steps, each with one write. So SIGKILL loses no
 * step, and the order of the file is the order in time, without a clock.
 */
export class Journal implements Disposable {
  /** By flight, its steps as far as `follow` has read them. */
  readonly steps: Map<number, Step[]> = new Map();
  /**
   * The flights that a worker has accepted, each with the place in the file of its first accept.
   */
  readonly accepted: Map<number, number> = new Map();
  /** By flight, the places in the file at which it first and last began. */
  readonly begins: Map<number, { readonly first: number; last: number }> = new Map();
  readonly #file: number;
  #count = 0;
  readonly #entries = new Uint32Array(65_536);
  #position = 0;

  constructor(path: string) {
    this.#file = openSync(path, 'a+');
  }

  write(number: number, step: Step): void {
    writeSync(this.#file, Uint32Array.of(number * 4 + step));
  }

  /** Reads what is new. */
  follow(): void {
    for (;;) {
      const bytes = readSync(this.#file, this.#entries, { position: this.#position });
      if (bytes === 0) return;
      this.#position += bytes;
      for (const entry of this.#entries.subarray(0, bytes / 4)) {
        const [number, step] = [entry >>> 2, (entry & 3) as Step];
        if (!this.steps.has(number)) this.steps.set(number, []);
        this.steps.get(number)!.push(step);
        const last = this.#count++;
        if (step === Step.begun)
          this.begins.set(number, { first: last, ...this.begins.get(number), last });
        if (step === Step.accepted && !this.accepted.has(number)) this.accepted.set(number, last);
      }
    }
  }

  [Symbol.dispose](): void {
    closeSync(this.#file);
  }
}
