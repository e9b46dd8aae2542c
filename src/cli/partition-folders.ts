import { dirname, resolve } from 'node:path';
import { FileError, type FileSystem } from '../env/ports.ts';
import { parseFolder, parseJournalFile, parseOffsetFile } from '../log/format/file-names.ts';
import type { CommandContext } from './command-context.ts';
import { CommandError, ExitCode } from './exit-code.ts';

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

/** The folder that holds a partition's folder, and the names in it. */
export interface DataDirectoryListing {
  readonly path: string;
  readonly names: readonly string[];
}

/** Undefined if the user has the right to read only the partition. */
export async function listDataDirectory(
  files: FileSystem,
  partition: PartitionFolder,
): Promise<DataDirectoryListing | undefined> {
  const path = dirname(resolve(partition.path));
  try {
    return { path, names: await files.list(path) };
  } catch (error) {
    if (!(error instanceof FileError)) throw error;
    return undefined;
  }
}

/** Warns if segments may lack records that only the commit journal has. */
export function warnOfJournal(
  directory: DataDirectoryListing | undefined,
  { errors }: CommandContext,
): void {
  if (!directory?.names.some((name) => parseJournalFile(name) !== undefined)) return;
  errors.tell(
    `warning: ${directory.path} has a commit journal, so its segments may lack the newest records; they have all after the node has stopped in order\n`,
  );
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
