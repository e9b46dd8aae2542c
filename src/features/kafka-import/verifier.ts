import type { Copier, ImportDeps } from './copier.ts';
import { PartitionCheck } from './partition-check.ts';
import type { PartitionCopy } from './partition-copy.ts';
import { atLeaders, read } from './source/read-logs.ts';

/** With more offsets to check, a compacted partition goes alone, as its doubts take memory. */
const LARGE_OFFSETS = 10_000;

/** Proves that the copies are exact, while the copier goes on. */
export class Verifier {
  readonly #deps: ImportDeps;
  readonly #copier: Copier;
  readonly #checks = new Map<PartitionCopy, PartitionCheck>();

  constructor(deps: ImportDeps, copier: Copier) {
    this.#deps = deps;
    this.#copier = copier;
  }

  /** The offsets that the present round has yet to read. */
  get offsetsLeft(): number {
    return [...this.#checks.values()].reduce(
      (sum, { offset, to }) => sum + Math.max(0, to - offset),
      0,
    );
  }

  /**
   * Catches up, and verifies what is new. What compaction seems to have removed is certain only after
   * the next call, except for what a verification from the start has read.
   *
   * @returns the end up to which it has read each copy
   * @throws BackupError at a difference
   */
  async verify(): Promise<ReadonlyMap<PartitionCopy, number>> {
    while (!(await this.#round()));
    return new Map(Array.from(this.#checks, ([copy, { to }]) => [copy, to]));
  }

  /** False if a partition needs another. */
  async #round(): Promise<boolean> {
    const copier = this.#copier;
    await copier.catchUp();
    for (const copy of copier.copies)
      if (!this.#checks.has(copy))
        this.#checks.set(copy, new PartitionCheck(this.#deps.cluster, copy, copier.pieceBytes));
    const checks = [...this.#checks.values()];
    for (const check of checks) check.beginRound();
    const sets = Map.groupBy(checks, (check) => {
      const isCompacted = check.copy.target.tombstoneMs !== undefined;
      return isCompacted && check.to - check.offset > LARGE_OFFSETS ? check : 'together';
    });
    await copier.during(this.#read([...sets.values()]));
    return checks.filter((check) => !check.endRound()).length === 0;
  }

  /** The copier finds new leaders and log starts meanwhile. */
  async #read(sets: readonly PartitionCheck[][]): Promise<void> {
    const { kafka, transfer } = this.#deps;
    for (const checks of sets)
      while (checks.filter((check) => check.hasMore()).length > 0)
        await this.#copier.endure(() =>
          atLeaders(
            kafka,
            checks.filter(({ offset, to }) => offset < to),
            (ask, led) => read(kafka, ask, led, transfer),
          ),
        );
  }
}
