import { existsSync, readFileSync } from 'node:fs';
import { posix } from 'node:path';
import { expect, test } from 'vitest';
import { usersPages } from '../support/examples.ts';
import { root } from './source-files.ts';

const read = (path: string): string => readFileSync(root + path, 'utf8');

/** The anchors that GitHub gives the headings of a page. */
const anchorsOf = (path: string): string[] =>
  Array.from(read(path).matchAll(/^#+ (.*)/gm), ([, heading]) =>
    heading!
      .toLowerCase()
      .replace(/[^\w -]/g, '')
      .replaceAll(' ', '-'),
  );

const links = usersPages().flatMap((page) =>
  Array.from(read(page).matchAll(/\]\(([^):#]*)(?:#([^)]+))?\)/g), ([, path, anchor]) => ({
    page,
    target: path === '' ? page : posix.join(posix.dirname(page), path!),
    anchor,
  })),
);

test("each link of the users' pages leads to a file and a heading that exist", () => {
  expect(links.length).toBeGreaterThan(30);
  const broken = links.filter(
    ({ target, anchor }) =>
      !existsSync(root + target) || (anchor !== undefined && !anchorsOf(target).includes(anchor)),
  );
  expect(broken).toEqual([]);
});

/**
 * Whether npm packs a file. The last pattern of `files` that fits it, or a folder of it, decides.
 */
function isPacked(path: string): boolean {
  const { files } = JSON.parse(read('package.json')) as { files: string[] };
  const fits = (pattern: string): boolean => posix.matchesGlob(path, `${pattern}{,/**}`);
  const last = files.findLast((pattern) => fits(pattern.replace(/^!/, '')));
  return last !== undefined && !last.startsWith('!');
}

test("the package has each file that a users' page links to", () => {
  expect(links.filter(({ target }) => !isPacked(target))).toEqual([]);
});
