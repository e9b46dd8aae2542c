import { readFileSync } from 'node:fs';

/**
 * Reads a file that is part of the program, as its code is. No port is needed: it never changes.
 */
export const readOwnFile = (path: string): Buffer => readFileSync(path);
