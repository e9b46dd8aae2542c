import { expect, test } from 'vitest';
import { apiPages } from './reference/api-pages.ts';
import { commandPages } from './reference/command-pages.ts';
import { protoPages } from './reference/proto-pages.ts';
import { filesUnder, root } from './source-files.ts';

const REFERENCE = 'src/manual/reference/';

test.each([
  ['api', apiPages],
  ['commands', commandPages],
  ['proto', protoPages],
])('reference/%s is current; `npm run api-report` writes it', async (folder, generate) => {
  const pages = new Map(generate().map(([path, text]) => [REFERENCE + path, text]));
  for (const [path, text] of pages) await expect(text).toMatchFileSnapshot(root + path);
  const paths = filesUnder(REFERENCE + folder, ['.md']).map(({ path }) => path);
  expect(
    paths.filter((path) => !pages.has(path)),
    'pages to delete',
  ).toEqual([]);
});
