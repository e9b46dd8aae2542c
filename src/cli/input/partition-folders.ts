import { realpath } from 'node:fs/promises';
import { basename, dirname, resolve } from 'node:path';
import { FileError, type FileSystem } from '../../base/env/ports.ts';
import { CHECKPOINT_FILE, parseFolder, parseOffsetFile } from '../../core/log/format/file-names.ts';
import type { JournalWrite } from '../../core/log/format/journal-format.ts';
import { inspectJournal, writesOfFolder } from '../../core/log/recovery/inspect-journal.ts';
import type { FoundJournal } from '../../core/log/recovery/journal-replay.ts';
import { CommandError, ExitCode } from '../exit-code.ts';

/** The folder of a partition, with the totals of its segments. */
export interface PartitionFolder {
  readonly path: string;
  /** The size of all `.log` files. */
  readonly bytes: number;
}

/**
 * The folder itself if it is one of a partition, or all such folders in it if it is a data
 * directory: of this program or of Kafka.
 */
export async function findPartitionFolders(
  files: FileSystem,
  path: string,
): Promise<PartitionFolder[]> {
  const found = await files.stat(path);
  if (found?.kind !== 'directory') {
    const problem = found === undefined ? 'there is no such folder' : 'this is not a folder';
    throw new CommandError(ExitCode.failure, `${path}: ${problem}`);
  }
  const own = await asPartitionFolder(files, path);
  if (own !== undefined) return [own];
  const folders: PartitionFolder[] = [];
  for (const name of await files.list(path)) {
    if (parseFolder(name) === undefined) continue;
    const folder = await asPartitionFolder(files, `${path}/${name}`);
    if (folder !== undefined) folders.push(folder);
  }
  if (folders.length > 0) return folders;
  throw new CommandError(
    ExitCode.failure,
    `${path} holds neither segments (00000000000000000000.log) nor folders of partitions (TOPIC-N)`,
  );
}

/** The commit journal of the data directory that holds a partition's folder. */
export interface JournalOfFolders {
  readonly directory: string;
  /** Why the journal, or its end, cannot be read. */
  readonly problem: string | undefined;
  /** What the segments of a folder may lack. */
  writesOf(folder: PartitionFolder): Promise<readonly JournalWrite[]>;
}

export async function findJournal(
  files: FileSystem,
  partition: PartitionFolder,
): Promise<JournalOfFolders> {
  const directory = dirname(await homeOf(files, partition));
  const journal = (await mayList(files, directory)) && (await inspectJournal(files, directory));
  return {
    directory,
    problem: journal === false ? undefined : problemOf(journal),
    async writesOf(folder) {
      const path = await homeOf(files, folder);
      if (typeof journal !== 'object' || dirname(path) !== directory) return [];
      return await writesOfFolder(files, journal, { path, name: basename(path) });
    },
  };
}

/** The path by which its node knows a folder. A link is followed, unless a data directory has it. */
async function homeOf(files: FileSystem, folder: PartitionFolder): Promise<string> {
  const path = resolve(folder.path);
  const parent = dirname(path);
  const isHome =
    (await mayList(files, parent)) && (await files.stat(`${parent}/${CHECKPOINT_FILE}`));
  return isHome ? path : await realpath(path).catch(() => path);
}

function problemOf(journal: FoundJournal | string): string | undefined {
  if (typeof journal === 'string') return journal;
  if (journal.torn === null || journal.wasRemovedByOperator) return undefined;
  return `the commit journal is torn or damaged in ${journal.torn.where}; the next start cuts it there`;
}

/** The user may have the right to read only the partition. */
async function mayList(files: FileSystem, directory: string): Promise<boolean> {
  try {
    await files.list(directory);
    return true;
  } catch (error) {
    if (!(error instanceof FileError)) throw error;
    return false;
  }
}

async function asPartitionFolder(
  files: FileSystem,
  path: string,
): Promise<PartitionFolder | undefined> {
  if ((await files.stat(path))?.kind !== 'directory') return undefined;
  const names = await files.list(path);
  const segments = names.filter((name) => parseOffsetFile(name)?.suffix === '.log');
  if (segments.length === 0) return undefined;
  let bytes = 0;
  for (const name of segments) bytes += (await files.stat(`${path}/${name}`))?.size ?? 0;
  return { path, bytes };
}
