import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { servedApis } from '../../src/api/kafka/api-table.ts';
import type { VersionRange } from '../../src/api/kafka/versions.ts';
import { root } from './source-files.ts';
import { withTable } from './with-table.ts';

const PAGE = 'src/manual/reference/kafka.md';

const shown = ({ first, last }: VersionRange): string =>
  first === last ? `${first}` : `${first}–${last}`;

/** `npx vitest -u` on this file rewrites the table. */
test('the manual lists what is served', async () => {
  const lines = servedApis.map(({ key, name, versions, advertised }) => {
    const more = shown(versions) === shown(advertised) ? '' : ` (said to be ${shown(advertised)})`;
    return `| ${key} | ${name} | ${shown(versions)}${more} |`;
  });
  const table = ['| key | API | versions |', '| --- | --- | --- |', ...lines, ''].join('\n');
  const page = readFileSync(root + PAGE, 'utf8');
  const expected = withTable(page, 'served APIs', table);
  expect(expected, `${PAGE} has no place for the table`).toBeDefined();
  await expect(expected).toMatchFileSnapshot(root + PAGE);
});
