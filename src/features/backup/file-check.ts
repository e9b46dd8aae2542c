import { DamageError } from '../../base/object-store/store.ts';
import { type Archive, problemOf } from './archive.ts';
import { type FileState, FileTable } from './file-table.ts';
import { type BadFile, type NamedFile, walkFiles } from './file-walk.ts';
import { type Entry, type EntryLists, entriesOf, type TopicBackup } from './manifest.ts';

export async function listData({ store }: Archive): Promise<FileTable> {
  const files = new FileTable();
  for await (const object of store.list('data/')) files.set(object.name, object);
  return files;
}

/** Why a new backup cannot build on a file. One that can be read only for some days is no use. */
export const reuseProblemOf = (file: FileState | undefined, entry: Entry): string | undefined =>
  problemOf(file?.isTemporary ? { ...file, isArchived: true } : file, entry);

/** The bad file with the lowest offset, of each partition that has one. It reads no chunk. */
export async function firstBadFiles(
  archive: Archive,
  lists: EntryLists,
  problemIn: (file: NamedFile) => string | undefined,
): Promise<BadFile[]> {
  const first = new Map<string, BadFile>();
  const isEarlier = ({ folder, entry }: NamedFile): boolean =>
    entry.from < (first.get(folder)?.entry.from ?? Number.POSITIVE_INFINITY);
  const note = (file: NamedFile, problem: string | undefined): void => {
    if (problem !== undefined && isEarlier(file)) first.set(file.folder, { ...file, problem });
  };
  const pages = await walkFiles(archive, lists, {
    opens: isEarlier,
    visit(files) {
      for (const file of files) note(file, problemIn(file));
    },
  });
  for (const page of pages) note(page, page.problem);
  return [...first.values()];
}

/**
 * Finds files that are missing, archived or cut short. It lists all files, and reads all pages.
 *
 * @throws DamageError
 */
export async function checkFiles(archive: Archive, topics: readonly TopicBackup[]): Promise<void> {
  const stored = await listData(archive);
  const [bad] = await firstBadFiles(archive, entriesOf(topics), ({ name, entry }) =>
    problemOf(stored.get(name), entry),
  );
  if (bad !== undefined) throw new DamageError(bad.name, bad.problem);
}
