import type { SuiteTotals } from './seed-suite.ts';

interface Counted {
  readonly counts: ReadonlyMap<string, number>;
}

/** Adds up what seeds have counted, and knows which of it has to occur. */
export class CountedTotals implements SuiteTotals<Counted> {
  seeds = 0;
  readonly #needed: readonly string[];
  readonly #counts = new Map<string, number>();

  constructor(needed: readonly string[]) {
    this.#needed = needed;
  }

  add({ counts }: Counted): void {
    this.seeds++;
    for (const [name, count] of counts)
      this.#counts.set(name, (this.#counts.get(name) ?? 0) + count);
  }

  get missing(): string[] {
    return this.#needed.filter((name) => !this.#counts.has(name));
  }

  describe(): string[] {
    return [...this.#counts].sort().map(([name, count]) => `${name}: ${count}`);
  }
}
