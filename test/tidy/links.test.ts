import { existsSync } from 'node:fs';
import { posix } from 'node:path';
import { expect, test } from 'vitest';
import { readPage } from '../support/examples.ts';
import { filesUnder, root } from './source-files.ts';

/** The anchors that GitHub gives the headings of a page. */
const anchorsOf = (path: string): string[] =>
  Array.from(readPage(path).matchAll(/^#+ (.*)/gm), ([, heading]) =>
    heading!
      .toLowerCase()
      .replace(/[^\w -]/g, '')
      .replaceAll(' ', '-'),
  );

const pages = ['src', 'test', 'bench', 'deploy', '.github']
  .flatMap((folder) => filesUnder(folder, ['.md']))
  .map(({ path }) => path)
  .filter((path) => !path.includes('/node_modules/'));

/** A path has no space, unlike the parameters of a generic function in Go. */
const LINK = /(?:\]\(|src=")([^):#" ]*)(?:#([^)]+))?[)"]/g;

const links = ['README.md', ...pages].flatMap((page) =>
  Array.from(readPage(page).matchAll(LINK), ([, path, anchor]) => ({
    page,
    target: path === '' ? page : posix.join(posix.dirname(page), path!),
    anchor,
  })),
);

test('each link leads to a file and a heading that exist', () => {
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
  const { files } = JSON.parse(readPage('package.json')) as { files: string[] };
  const fits = (pattern: string): boolean => posix.matchesGlob(path, `${pattern}{,/**}`);
  const last = files.findLast((pattern) => fits(pattern.replace(/^[!/]/, '')));
  return last !== undefined && !last.startsWith('!');
}

test('the package has each file that one of its pages links to', () => {
  expect(links.filter(({ page, target }) => isPacked(page) && !isPacked(target))).toEqual([]);
});
