import type { FileSystem } from '../../src/base/env/ports.ts';

/** The paths of the files below a folder that contain a text. */
export async function filesWith(
  files: FileSystem,
  text: string,
  folder = '/data',
): Promise<string[]> {
  const found: string[] = [];
  for (const name of await files.list(folder)) {
    const path = `${folder}/${name}`;
    if ((await files.stat(path))?.kind === 'directory')
      found.push(...(await filesWith(files, text, path)));
    else if (Buffer.from(await files.readFile(path)).includes(text)) found.push(path);
  }
  return found;
}
