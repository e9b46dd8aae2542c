import { join } from 'node:path';
import { readOwnFile } from '../../env/own-file.ts';
import { protoDirectory } from '../proto-directory.ts';

/**
 * The text of a file in `proto/`. The build of the package replaces this module with the texts that
 * are parsed, because a bundled program has no such folder.
 */
export const protoText = (file: string): string =>
  readOwnFile(join(protoDirectory(), file)).toString();
