import { cpSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

const IMPORTED_TYPES = /\b(?:from |import\()['"](\.[^'"]*)\.[jt]s['"]/g;
const IMPORTED_FOR_EFFECT = /^import ['"](\.[^'"]*)\.[jt]s['"]/gm;

/** Copies the declaration files that the entries reach. Paths have no extension. */
export function copyDeclarations(entries, from, to) {
  const reached = new Set(entries);
  // A set hands out what is added to it during the walk.
  for (const path of reached) {
    const file = `${path}.d.ts`;
    cpSync(join(from, file), join(to, file));
    const text = readFileSync(join(from, file), 'utf8');
    for (const pattern of [IMPORTED_TYPES, IMPORTED_FOR_EFFECT])
      for (const [, target] of text.matchAll(pattern)) reached.add(join(path, '..', target));
  }
}
