import { expect, test } from 'vitest';
import { type Example, examplesOf, usersPages } from '../support/examples.ts';
import { filesUnder, withoutComments } from './source-files.ts';

/**
 * Blocks that would change the machine of the test, or need a daemon on it.
 * test/conformance/deploy/README.md says what is tested of them.
 */
const notRun: ReadonlyMap<string, string> = new Map([
  ['src/manual/operating/docker.md, Run with Docker Compose, 1', 'needs a container engine'],
  [
    'src/manual/operating/systemd.md, Run with systemd, 2',
    'adds a user and a service to the machine',
  ],
  [
    'src/manual/operating/kubernetes.md, Run on Kubernetes, 1',
    'needs a container engine, a registry and machines for pods',
  ],
]);

const nameOf = ({ page, section, number }: Example): string => `${page}, ${section}, ${number}`;

const CALL = /\bexample\(\s*'([^']+)',\s*'([^']+)'(?:,\s*(\d+))?,?\s*\)/g;

test("a test runs each code block of the users' pages", () => {
  const calls = [...filesUnder('test', ['.ts']), ...filesUnder('.ci/package', ['.mjs'])].flatMap(
    ({ text }) => [...withoutComments(text).matchAll(CALL)],
  );
  const run = calls.map(([, page, section, number = 1]) => `${page}, ${section}, ${number}`);
  const all = usersPages().flatMap((page) => examplesOf(page).map(nameOf));
  expect([...new Set(run), ...notRun.keys()].sort()).toEqual(all.sort());
});

test('links lead from the front page to each page of the manual, and to no other', () => {
  const manual = filesUnder('src/manual', ['.md']).map(({ path }) => path);
  expect(usersPages().sort()).toEqual(['README.md', ...manual]);
});

test('blocks of every form are found', () => {
  const page =
    '# A\n\n```sh\n# no heading\n```\n\n    indented\n\n## B\n\n- item\n  ~~~\n  y\n  ~~~\n';
  expect(examplesOf('p', page).map(nameOf)).toEqual(['p, A, 1', 'p, A, 2', 'p, B, 1']);
});
