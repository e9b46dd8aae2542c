import { forEachLimited } from '../env/concurrency.ts';
import { COORDINATOR_TOPICS } from '../metadata/image.ts';
import { DamageError } from '../object-store/store.ts';
import { type Archive, problemOf } from './archive.ts';
import { bytesOf, type ChunkFile, filesOf, type Manifest } from './manifest.ts';
import { AT_A_TIME, type Transfer } from './transfer.ts';

export interface BackupSummary {
  readonly id: string;
  readonly timeMs: number;
  readonly clusterId: string;
  /** Without the internal topics of coordinators. */
  readonly topics: readonly string[];
  /** The size of all files of the backup, shared or not. */
  readonly bytes: number;
  /** The offsets of those topics. Compaction and transactions leave fewer records. */
  readonly records: number;
}

export function summaryOf({ id, timeMs, clusterId, topics }: Manifest): BackupSummary {
  const own = topics.filter(({ name }) => !COORDINATOR_TOPICS.has(name));
  return {
    id,
    timeMs,
    clusterId,
    topics: own.map(({ name }) => name),
    bytes: bytesOf(Array.from(filesOf(topics).values(), ({ chunk }) => chunk)),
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
  const files = new Map<string, ChunkFile>();
  const damage = await visitManifests(archive, ids, ({ topics }) => {
    for (const [name, file] of filesOf(topics)) files.set(name, file);
  });
  transfer.totalBytes = bytesOf(Array.from(files.values(), ({ chunk }) => chunk));
  const stored = await archive.files('data/');
  const bad = new Map<string, Damage & { backups: string[] }>();
  const byFile = Map.groupBy(files, ([, { name }]) => name);
  await forEachLimited(byFile, AT_A_TIME, async ([file, chunks]) => {
    for (const [key, { folder, chunk, partition }] of chunks) {
      const problem =
        problemOf(stored.get(file), chunk) ??
        (await archive.readChunk(folder, chunk).then(() => undefined, problemIn));
      const records = `${partition}, offsets ${chunk.from} to ${chunk.to - 1}`;
      if (problem !== undefined) bad.set(key, { file, problem, records, backups: [] });
      await transfer.moved(chunk.bytes, signal);
    }
  });
  await visitManifests(archive, bad.size > 0 ? ids : [], ({ id, topics }) => {
    const needed = filesOf(topics);
    for (const [key, { backups }] of bad) if (needed.has(key)) backups.push(id);
  });
  return [...damage, ...[...bad.values()].sort((a, b) => (a.file < b.file ? -1 : 1))];
}

function problemIn(error: unknown): string {
  if (error instanceof DamageError) return error.problem;
  throw error;
}

async function visitManifests(
  archive: Archive,
  ids: readonly string[],
  visit: (manifest: Manifest) => void,
): Promise<Damage[]> {
  const damage: Damage[] = [];
  for (const id of ids) {
    try {
      visit(await archive.manifest(id));
    } catch (error) {
      if (!(error instanceof DamageError)) throw error;
      damage.push({ file: error.file, problem: error.problem, backups: [id] });
    }
  }
  return damage;
}
