import { forEachLimited, Semaphore } from '../../base/env/concurrency.ts';
import { DamageError } from '../../base/object-store/store.ts';
import { COORDINATOR_TOPICS } from '../../core/metadata/image.ts';
import { type Archive, problemOf } from './archive.ts';
import { FileTable } from './file-table.ts';
import { type BadFile, type NamedFile, walkFiles } from './file-walk.ts';
import { bytesOf, type Chunk, entriesOf, folderOf, isPage, type Manifest } from './manifest.ts';
import { AT_A_TIME, type Transfer } from './transfer.ts';

export interface BackupSummary {
  readonly id: string;
  readonly timeMs: number;
  readonly clusterId: string;
  /** Without the internal topics of coordinators. */
  readonly topics: readonly string[];
  /** Set if `--exclude` left topics out. */
  readonly excluded?: readonly string[];
  /** See `Manifest`. */
  readonly keyIds?: readonly string[];
  /** The size of all files of the backup, shared or not. */
  readonly bytes: number;
  /** The offsets of those topics. Compaction and transactions leave fewer records. */
  readonly records: number;
}

export function summaryOf({
  id,
  timeMs,
  clusterId,
  topics,
  excluded,
  keyIds,
}: Manifest): BackupSummary {
  const own = topics.filter(({ name }) => !COORDINATOR_TOPICS.has(name));
  return {
    id,
    timeMs,
    clusterId,
    topics: own.map(({ name }) => name),
    ...(excluded && { excluded: excluded.map(({ name }) => name) }),
    ...(keyIds && { keyIds }),
    bytes: bytesOf(entriesOf(topics).flatMap(([, entries]) => entries)),
    records: own
      .flatMap(({ partitions }) => partitions)
      .reduce((sum, { start, end }) => sum + end - start, 0),
  };
}

export interface Damage {
  readonly file: string;
  readonly problem: string;
  /** The records in it, if it is not a manifest. */
  readonly records?: string;
  /** The backups that need it. */
  readonly backups: readonly string[];
}

/**
 * The oldest first, and the manifests that cannot be read. With a `topic`, a summary counts only
 * that one.
 */
export async function listBackups(
  archive: Archive,
  topic?: string,
): Promise<{ backups: BackupSummary[]; damage: Damage[] }> {
  const backups: BackupSummary[] = [];
  const damage = await visitManifests(archive, await archive.ids(), (manifest) => {
    const topics = manifest.topics.filter(({ name }) => name === (topic ?? name));
    if (topic === undefined || topics.length > 0) backups.push(summaryOf({ ...manifest, topics }));
  });
  // A prune may have removed some meanwhile.
  return { backups, damage: damage.filter(({ problem }) => problem !== 'is missing') };
}

/** Reads each file of these backups once, and returns all that are not as they were written. */
export async function verifyBackups(
  archive: Archive,
  ids: readonly string[],
  transfer: Transfer,
  signal?: AbortSignal,
): Promise<Damage[]> {
  const bad = new Map<string, BadFile>();
  const walk = (visit: (chunks: NamedFile[]) => void | Promise<void>) => {
    const walked = new Set<string>();
    return visitManifests(archive, ids, async ({ topics }) => {
      const pages = await walkFiles(archive, entriesOf(topics), {
        walked,
        visit: (files) => visit(files.filter(({ entry }) => !isPage(entry))),
      });
      for (const page of pages) bad.set(page.name, page);
    });
  };
  const unread = new FileTable();
  const shared = new Map<string, NamedFile>();
  transfer.totalBytes = 0;
  const damage = await walk((chunks) => {
    signal?.throwIfAborted();
    for (const file of chunks) {
      if (isShared(file) ? shared.has(keyOf(file)) : unread.has(file.name)) continue;
      if (isShared(file)) shared.set(keyOf(file), file);
      unread.set(file.name);
      transfer.totalBytes += file.entry.bytes;
    }
  });
  for await (const object of archive.store.list('data/'))
    if (unread.has(object.name)) unread.set(object.name, object);
  // The chunks of a shared pack are read together, while the pack is cached.
  const byPack = Map.groupBy(shared.values(), ({ name }) => name);
  const reads = new Semaphore(AT_A_TIME);
  const read = async (first: NamedFile): Promise<void> => {
    const stored = unread.get(first.name);
    if (!unread.delete(first.name)) return;
    for (const file of byPack.get(first.name) ?? [first]) {
      const { folder, entry } = file;
      const problem =
        problemOf(stored, entry) ??
        (await archive.readChunk(folder, entry as Chunk).then(() => undefined, problemIn));
      if (problem !== undefined) bad.set(keyOf(file), { ...file, problem });
      await transfer.moved(entry.bytes, signal);
    }
  };
  await walk((chunks) =>
    forEachLimited(
      chunks.filter(({ name }) => unread.has(name)),
      AT_A_TIME,
      (file) => reads.run(() => read(file), signal),
    ),
  );
  return [...damage, ...(bad.size > 0 ? await describeDamage(archive, ids, bad) : [])];
}

const isShared = ({ entry }: NamedFile): boolean => !isPage(entry) && entry.shared !== undefined;

const keyOf = ({ name, entry }: NamedFile): string =>
  !isPage(entry) && entry.shared ? `${name}#${entry.shared.at}` : name;

/** Finds the backups that need each bad file. It reads only the pages with their offsets. */
async function describeDamage(
  archive: Archive,
  ids: readonly string[],
  bad: ReadonlyMap<string, BadFile>,
): Promise<Damage[]> {
  const byFolder = Map.groupBy(bad.values(), ({ folder }) => folder);
  const backups = new Map(Array.from(bad.keys(), (key) => [key, new Set<string>()]));
  const partitions = new Map<string, string>();
  await visitManifests(archive, ids, async ({ id, topics }) => {
    for (const topic of topics)
      for (const at of topic.partitions.keys())
        partitions.set(folderOf(topic.topicId, at), `${topic.name}-${at}`);
    await walkFiles(archive, entriesOf(topics), {
      opens: ({ folder, entry: { from, to } }) =>
        (byFolder.get(folder) ?? []).some(({ entry }) => entry.from < to && entry.to > from),
      visit(files) {
        for (const file of files) backups.get(keyOf(file))?.add(id);
      },
    });
  });
  return Array.from(bad, ([key, { name, folder, entry, problem }]) => ({
    file: name,
    problem,
    records: `${partitions.get(folder)}, offsets ${entry.from} to ${entry.to - 1}`,
    backups: [...backups.get(key)!],
  })).sort((a, b) => (a.file < b.file ? -1 : 1));
}

function problemIn(error: unknown): string {
  if (error instanceof DamageError) return error.problem;
  throw error;
}

async function visitManifests(
  archive: Archive,
  ids: readonly string[],
  visit: (manifest: Manifest) => void | Promise<void>,
): Promise<Damage[]> {
  const damage: Damage[] = [];
  for (const id of ids) {
    try {
      await visit(await archive.manifest(id));
    } catch (error) {
      if (!(error instanceof DamageError)) throw error;
      damage.push({ file: error.file, problem: error.problem, backups: [id] });
    }
  }
  return damage;
}
