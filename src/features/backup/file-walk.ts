import { forEachLimited } from '../../base/env/concurrency.ts';
import { DamageError } from '../../base/object-store/store.ts';
import type { Archive } from './archive.ts';
import { type Entry, type EntryLists, fileName, isPage, type Page } from './manifest.ts';

const PARTITIONS_AT_A_TIME = 4;
const PAGES_AT_A_TIME = 4;

export interface NamedFile {
  readonly name: string;
  readonly folder: string;
  readonly entry: Entry;
}

export interface BadFile extends NamedFile {
  readonly problem: string;
}

export interface Walk {
  /** Gets the entries of a partition or of a page, in no particular order of calls. */
  visit(files: readonly NamedFile[]): void | Promise<void>;
  /** Whether to read a page. By default all are read. */
  opens?(page: NamedFile): boolean;
  /** The ids of the pages that were walked whole. Walks that share it skip them. */
  readonly walked?: Set<string>;
}

/** Visits all pages and chunks with a few pages in memory. Returns the pages that are damaged. */
export async function walkFiles(
  archive: Archive,
  lists: EntryLists,
  { visit, opens = () => true, walked }: Walk,
): Promise<BadFile[]> {
  const damaged: BadFile[] = [];
  let hasFailed = false;
  const walk = async (folder: string, entries: readonly Entry[]): Promise<void> => {
    if (hasFailed) return;
    const files = entries
      .filter((entry) => !(isPage(entry) && walked?.has(entry.page)))
      .map((entry) => ({ name: fileName(folder, entry), folder, entry }));
    await visit(files);
    const pages = files.filter((file) => isPage(file.entry) && opens(file));
    if (pages.length > 0) await forEachLimited(pages, PAGES_AT_A_TIME, open);
  };
  const open = async (file: NamedFile): Promise<void> => {
    if (hasFailed) return;
    const page = file.entry as Page;
    const damagedBefore = damaged.length;
    const entries = await archive.readPage(file.folder, page).catch((error: unknown) => {
      if (!(error instanceof DamageError)) throw error;
      damaged.push({ ...file, problem: error.problem });
      return [];
    });
    await walk(file.folder, entries);
    if (damaged.length === damagedBefore) walked?.add(page.page);
  };
  await forEachLimited(lists, PARTITIONS_AT_A_TIME, (list) => walk(...list)).catch((error) => {
    hasFailed = true;
    throw error;
  });
  return damaged;
}
