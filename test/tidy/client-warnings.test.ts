import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { WARNING_PHRASES } from '../../src/base/model/client-warnings.ts';
import { codeOnly, filesUnder, root, withoutComments } from './source-files.ts';

const sources = filesUnder('src', ['.ts']);

test('the manual has one row for each warning of the client, with its kind', () => {
  const page = readFileSync(`${root}src/manual/reference/client-warnings.md`, 'utf8');
  const rows = page.matchAll(/^\| (.+?) \| .+? \| (?:repeats|waits|slow|chosen) \| .+ \|$/gm);
  expect([...rows].map(([, phrase]) => phrase)).toEqual([...WARNING_PHRASES]);
});

test('each listed warning is still in the source', () => {
  const code = sources
    .filter(({ path }) =>
      /^src\/(client|base\/rpc|(core|features\/[^/]+)\/(broker|controller|use-cases)|server\/wiring)\//.test(
        path,
      ),
    )
    .map(({ text }) => withoutComments(text).replaceAll('\\`', '`'))
    .join();
  expect(WARNING_PHRASES.filter((phrase) => !code.includes(phrase))).toEqual([]);
});

test('the client has no logger that takes any text, and makes no text a warning by a cast', () => {
  const loose = sources.filter(
    ({ path, text }) =>
      /^src\/client\/(?!api\/|main\.ts)/.test(path) &&
      /\bLogger\b|\bas Warning\b/.test(codeOnly(text)),
  );
  expect(loose.map(({ path }) => path)).toEqual(['src/client/warnings.ts']);
});
