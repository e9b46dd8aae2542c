const PAGE_IDS = 32;

interface Page<T> {
  readonly items: (T | undefined)[];
  size: number;
}

/**
 * A `Map` for items that come and go quickly under consecutive ids. It avoids the cost that `Slots`
 * describes, as only whole pages of ids enter and leave its table.
 */
export class SerialMap<T> {
  size = 0;
  readonly #pages = new Map<number, Page<T>>();

  get(id: number): T | undefined {
    return this.#pages.get(Math.floor(id / PAGE_IDS))?.items[id % PAGE_IDS];
  }

  set(id: number, item: T): void {
    const index = Math.floor(id / PAGE_IDS);
    let page = this.#pages.get(index);
    if (page === undefined) {
      page = { items: new Array(PAGE_IDS), size: 0 };
      this.#pages.set(index, page);
    }
    if (page.items[id % PAGE_IDS] === undefined) {
      page.size++;
      this.size++;
    }
    page.items[id % PAGE_IDS] = item;
  }

  /** Returns the item, if there was one. */
  remove(id: number): T | undefined {
    const index = Math.floor(id / PAGE_IDS);
    const page = this.#pages.get(index);
    const item = page?.items[id % PAGE_IDS];
    if (item === undefined) return undefined;
    page!.items[id % PAGE_IDS] = undefined;
    this.size--;
    if (--page!.size === 0) this.#pages.delete(index);
    return item;
  }

  /** In the order of the ids, if they were set in that order. */
  *entries(): Generator<[id: number, item: T], undefined> {
    for (const [index, { items }] of this.#pages)
      for (const [at, item] of items.entries())
        if (item !== undefined) yield [index * PAGE_IDS + at, item];
  }

  *values(): Generator<T, undefined> {
    for (const { items } of this.#pages.values())
      for (const item of items) if (item !== undefined) yield item;
  }
}
