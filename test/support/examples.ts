import { readFileSync } from 'node:fs';
import { posix } from 'node:path';
import { fileURLToPath } from 'node:url';

export const root = fileURLToPath(new URL('../../', import.meta.url));

/** A code block of the manual. */
export interface Example {
  readonly page: string;
  /** The heading above it. */
  readonly section: string;
  /** Counts the blocks of its section from 1. */
  readonly number: number;
  /** Empty if the block names none. */
  readonly language: string;
  readonly code: string;
}

export const readPage = (page: string): string => readFileSync(root + page, 'utf8');

/** The front page, and all pages that links lead to from there. */
export function usersPages(): string[] {
  const pages = new Set(['README.md']);
  for (const page of pages) {
    for (const [, link] of readPage(page).matchAll(/\]\(([^):#]+\.md)[#)]/g)) {
      pages.add(posix.join(posix.dirname(page), link!));
    }
  }
  return [...pages];
}

/** A heading, a fenced block, or an indented one. */
const PART = /^#+ (.*)|^ *(```|~~~)(\S*).*\n([\s\S]*?)^ *\2 *$|(?<=\n\n)((?: {4}.*\n)+)/gm;

export function examplesOf(page: string, text: string = readPage(page)): Example[] {
  const examples: Example[] = [];
  let section = '';
  for (const [, heading, , language = '', fenced, indented] of text.matchAll(PART)) {
    section = heading ?? section;
    const code = fenced ?? indented;
    const number = examples.filter((each) => each.section === section).length + 1;
    if (code !== undefined) examples.push({ page, section, number, language, code });
  }
  return examples;
}

/** The code of a block, for a test to run. Give literals: `test/tidy` looks for these calls. */
export function example(page: string, section: string, number = 1): string {
  const found = examplesOf(page).find((each) => each.section === section && each.number === number);
  if (found === undefined)
    throw new Error(`${page} has no code block ${number} under "${section}"`);
  return found.code;
}
