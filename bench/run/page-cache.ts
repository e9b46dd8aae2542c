import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { open, rm } from 'node:fs/promises';
import { join } from 'node:path';

/** Writes a file through the page cache to the disk, and deletes it. */
export async function churnDisk(folder: string, bytes: number): Promise<void> {
  const path = join(folder, 'churn');
  const block = randomBytes(1024 ** 2);
  {
    await using file = await open(path, 'w');
    for (let at = 0; at < bytes; at += block.length) await file.writeFile(block);
    await file.datasync();
  }
  await rm(path);
}

/**
 * Drops the large files of a folder from the page cache, so that the next read goes to the disk.
 * Needs GNU coreutils.
 */
export function evictFromPageCache(folder: string): void {
  // The kernel drops only pages that it has written.
  const sync = ['-exec', 'sync', '{}', ';'];
  const drop = ['-exec', 'dd', 'if={}', 'iflag=nocache', 'count=0', 'status=none', ';'];
  const args = [folder, '-type', 'f', '-size', '+1M', ...sync, ...drop, '-print'];
  if (execFileSync('find', args).length === 0) {
    throw new Error(`no file in ${folder} could be dropped from the page cache; that needs GNU dd`);
  }
}
