import type { Random } from '../../base/env/ports.ts';
import { randomId } from '../../base/env/random-id.ts';
import { PageEditor } from '../../base/object-store/pages.ts';
import type { Archive } from './archive.ts';
import { type Chunk, type Entry, inlineChunks, isPage, type Page } from './manifest.ts';

/** Edits a partition's entries: its root page, if it has one, and then its inline chunks. */
export class Pager {
  readonly #read: <T extends Entry>(page: Page) => Promise<readonly T[]>;
  readonly #write: (entries: readonly Entry[]) => Promise<Page>;
  readonly #editor: PageEditor<Chunk, Page>;

  constructor(archive: Archive, folder: string, random: Random) {
    this.#read = (page) => archive.readPage(folder, page);
    this.#write = (entries) => archive.writePage(folder, randomId(random), entries);
    this.#editor = new PageEditor<Chunk, Page>({
      itemsPerPage: archive.paging.chunksPerPage,
      rangeOf: ({ from, to }) => [from, to],
      read: this.#read,
      write: this.#write,
    });
  }

  /** Adds chunks to the pages, in place of the inline ones with the same offsets. */
  async append(entries: readonly Entry[], chunks: readonly Chunk[]): Promise<Entry[]> {
    const old = entries.find(isPage);
    const pages = old === undefined ? [] : await this.#read<Page>(old);
    const root = await this.#write(await this.#editor.append(pages, chunks));
    return [root, ...entries.filter(({ from }) => from >= root.to)];
  }

  /** Keeps only the chunks that have an offset of this range. Without a change it reads nothing. */
  async keep(
    entries: readonly Entry[],
    from: number,
    to: number = Number.POSITIVE_INFINITY,
  ): Promise<Entry[]> {
    const kept = entries.filter((entry) => entry.to > from && entry.from < to);
    const root = kept.find(isPage);
    if (root === undefined || (root.firstTo > from && root.to <= to)) return kept;
    const pages = await this.#editor.keep(await this.#read<Page>(root), from, to);
    return [await this.#write(pages), ...inlineChunks(kept)];
  }
}
