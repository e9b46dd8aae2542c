import { readdirSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { FOLDER, generatedFiles } from '../../.ci/generate.mjs';

test('the generated files follow the .proto files; if not, run `npm run generate`', () => {
  const stored = readdirSync(FOLDER)
    .filter((name) => name.endsWith('.ts'))
    .map((name) => [name, readFileSync(new URL(name, FOLDER), 'utf8')] as const);
  expect(Object.fromEntries(stored)).toEqual(Object.fromEntries(generatedFiles()));
});
