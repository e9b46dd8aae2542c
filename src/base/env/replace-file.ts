import type { FileSystem } from './ports.ts';

/**
 * Replaces a small file. After a crash it has either its old or its new content, never a mixture:
 * the new content is written to another file, fsynced and renamed. The rename is durable only after
 * `syncDirectory` of the folder; one call can do that for many files.
 *
 * @param suffix of that other file; writers that run side by side each need their own
 */
export async function swapFile(
  files: FileSystem,
  directory: string,
  name: string,
  content: Uint8Array,
  suffix = '.tmp',
): Promise<void> {
  const temporary = `${directory}/${name}${suffix}`;
  const file = await files.open(temporary, 'create');
  try {
    await file.truncate(0);
    await file.write(0, [content]);
    await file.sync();
  } finally {
    await file.close();
  }
  await files.rename(temporary, `${directory}/${name}`);
}

/** Like `swapFile`, but the new content is durable when this resolves. */
export async function replaceFile(
  files: FileSystem,
  directory: string,
  name: string,
  content: Uint8Array,
  suffix?: string,
): Promise<void> {
  await swapFile(files, directory, name, content, suffix);
  await files.syncDirectory(directory);
}
