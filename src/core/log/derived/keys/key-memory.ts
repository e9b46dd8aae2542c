import type { StateHolder, StatePool } from '../../../../base/model/state-budget.ts';
import type { KeyTables } from './key-tables.ts';

const FILTERS = 'key-filters';
/** A filter stays folded until its file is merged, so filters keep this share of the caches. */
export const FILTER_SHARE = 0.5;

/** Charges the tables of one key index to the node's budget, and shrinks them on request. */
export class KeyMemory {
  readonly #pool: StatePool;
  readonly #index: { readonly tables: KeyTables | undefined; seal(): void };
  readonly #memtables: StateHolder;
  readonly #filters: StateHolder;
  /** The first entry of each block, without which a file cannot be searched. */
  readonly #blocks: StateHolder;

  constructor(
    pool: StatePool,
    name: string,
    index: { readonly tables: KeyTables | undefined; seal(): void },
  ) {
    this.#pool = pool;
    this.#index = index;
    this.#memtables = { kind: 'key-memtables', name, isCache: true, giveWay: () => this.#seal() };
    this.#filters = { kind: FILTERS, name, isCache: true, giveWay: () => this.#fold() };
    this.#blocks = { kind: 'key-files', name };
  }

  /** Memtables fill much faster than the disk takes them. */
  get isOverrun(): boolean {
    return this.#pool.freeBytes < -this.#pool.limitBytes / 2;
  }

  // Hot path: called for each batch.
  chargeMemtables(): void {
    this.#pool.charge(this.#memtables, this.#index.tables?.memtableBytes ?? 0);
  }

  chargeAll(): void {
    let [filterBytes, blockBytes] = [0, 0];
    for (const { footer } of this.#index.tables?.files ?? []) {
      filterBytes += footer.filter.bytes.length;
      blockBytes += footer.firsts.bytes.length;
    }
    this.#pool.charge(this.#filters, filterBytes);
    this.#pool.charge(this.#blocks, blockBytes);
    this.chargeMemtables();
  }

  #seal(): number {
    const { sealed } = this.#index.tables!;
    // A second one would only wait behind the first.
    if (sealed.length === 0) this.#index.seal();
    return sealed.reduce((sum, { memoryBytes }) => sum + memoryBytes, 0);
  }

  /** A false hit costs one read in any file, so the largest filter is worth least per byte. */
  #fold(): number {
    if (this.#pool.cacheShareOf(FILTERS) <= FILTER_SHARE) return 0;
    const largest = this.#index
      .tables!.files.map(({ footer }) => footer.filter)
      .reduce((a, b) => (b.bytes.length > a.bytes.length ? b : a));
    const { length } = largest.bytes;
    largest.fold();
    this.chargeAll();
    return length - largest.bytes.length;
  }
}
