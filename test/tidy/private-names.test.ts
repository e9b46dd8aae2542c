import { expect, test } from 'vitest';
import { readPage } from '../support/examples.ts';
import { loadedBy } from './layers.ts';
import { codeOnly, filesUnder, withoutComments } from './source-files.ts';

const sources = filesUnder('src', ['.ts']).filter(({ path }) => !path.includes('/generated/'));

const rows = Array.from(
  readPage('src/base/rpc/grpc/README.md').matchAll(
    /^\| (.*?) \|.*\| `(\S+\.test\.ts)`: (.*) \|$/gm,
  ),
  ([, names, file, title]) => ({ names: names!.match(/(?<=`)\w+(?=`)/g) ?? [], file, title }),
);

/** What is read through an underscore, and the members of the interfaces that describe insides. */
function privateNamesIn(text: string): string[] {
  const code = codeOnly(text);
  const insides = code.match(/^interface \w+Internals \{.*?^\}/gms) ?? [];
  return [
    ...(code.match(/(?<=\.)_[a-z]\w+|(?<=const \{[^}]*)\b_[a-z]\w+(?=:)/g) ?? []),
    ...insides.flatMap(
      (each) => each.match(/(?<=(?:^|[{;]) +(?:readonly )?)\w+(?=\??[:(])/gm) ?? [],
    ),
  ];
}

test('the table has each private name that the code uses, and no other', () => {
  const used = new Set(sources.flatMap(({ text }) => privateNamesIn(text)));
  const listed = new Set(rows.flatMap(({ names }) => names));
  expect([...used].sort()).toEqual([...listed].sort());
});

test('each row names a test that exists', () => {
  expect(rows.length).toBeGreaterThan(10);
  expect(rows.filter(({ file, title }) => !readPage(`test/${file}`).includes(title!))).toEqual([]);
});

test.each(['client', 'server'])('the %s knows no test runner, and compiles no text', (entry) => {
  const loaded = loadedBy(sources, `src/${entry}/main.ts`);
  const knowing = /\b(jest|vitest|sinon|node:test|new Function)\b/i;
  const files = sources.filter(({ path }) => loaded.has(path));
  expect(files.length).toBeGreaterThan(100);
  expect(
    files.filter(({ text }) => knowing.test(withoutComments(text))).map(({ path }) => path),
  ).toEqual([]);
});
