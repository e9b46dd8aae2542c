import { fileText } from '../../base/config/file-text.ts';
import type { FileSystem } from '../../base/env/ports.ts';

/**
 * Reads a file now, so that a wrong path fails the command. The function that it returns gives the
 * current text. A pipe has no size and can be read only once, so its content is kept.
 */
export async function openCredentialFile(
  path: string,
  files: Pick<FileSystem, 'readFile' | 'stat'>,
): Promise<() => Promise<string>> {
  const first = await files.readFile(path);
  const isPipe = first.length > 0 && !(await files.stat(path))?.size;
  return async () => fileText(isPipe ? first : await files.readFile(path));
}
