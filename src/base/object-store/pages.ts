/** How a kind of list is stored. A page is an immutable object; `Page` names and summarises it. */
export interface PageStore<Item, Page> {
  readonly itemsPerPage: number;
  /** Its offsets. The end is exclusive. */
  rangeOf(entry: Item | Page): readonly [from: number, to: number];
  read(page: Page): readonly Item[] | Promise<readonly Item[]>;
  /** Writes a page under a new name. */
  write(items: readonly Item[]): Promise<Page>;
}

export const CHUNKS_PER_PAGE = 512;

/**
 * Edits a long list, ordered by offset, by copy-on-write. Each method returns the pages of a new
 * version, which shares all unchanged pages with the old one.
 */
export class PageEditor<Item, Page> {
  readonly #store: PageStore<Item, Page>;

  constructor(store: PageStore<Item, Page>) {
    this.#store = store;
  }

  async append(pages: readonly Page[], items: readonly Item[]): Promise<readonly Page[]> {
    const last = pages.length === 0 ? [] : await this.#store.read(pages.at(-1)!);
    if (last.length >= this.#store.itemsPerPage)
      return await this.replace(pages, pages.length, items);
    return await this.replace(pages, Math.max(0, pages.length - 1), [...last, ...items]);
  }

  /** Keeps only the items that have an offset of this range. It reads two pages at most. */
  async keep(pages: readonly Page[], from: number, to: number): Promise<readonly Page[]> {
    const { rangeOf, read, write } = this.#store;
    const isKept = (entry: Item | Page): boolean => {
      const [first, end] = rangeOf(entry);
      return end > from && first < to;
    };
    const kept = pages.filter(isKept);
    for (const [at, page] of kept.entries()) {
      const [first, end] = rangeOf(page);
      if (first >= from && end <= to) continue;
      const items = await read(page);
      if (!items.every(isKept)) kept[at] = await write(items.filter(isKept));
    }
    return kept;
  }

  /** Replaces one page with as many as these items need. */
  async replace(
    pages: readonly Page[],
    at: number,
    items: readonly Item[],
  ): Promise<readonly Page[]> {
    const { itemsPerPage, write } = this.#store;
    const written: Page[] = [];
    for (let first = 0; first < items.length; first += itemsPerPage)
      written.push(await write(items.slice(first, first + itemsPerPage)));
    return pages.toSpliced(at, 1, ...written);
  }
}
