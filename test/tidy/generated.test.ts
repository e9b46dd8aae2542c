import { execFileSync } from 'node:child_process';
import { globSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { root } from './source-files.ts';

function generatedIn(base: string) {
  const folder = join(base, 'src');
  const names = globSync('**/generated/**/*.ts', { cwd: folder });
  return Object.fromEntries(names.map((name) => [name, readFileSync(join(folder, name), 'utf8')]));
}

test('the generated files follow the .proto files; if not, run `npm run generate`', () => {
  const fresh = mkdtempSync(join(tmpdir(), 'varve-generated-'));
  onTestFinished(() => rmSync(fresh, { recursive: true }));
  execFileSync(process.execPath, ['.ci/generate.mjs', fresh], { cwd: root });
  expect(generatedIn(root)).toEqual(generatedIn(fresh));
  const descriptorsIn = (base: string) => readFileSync(join(base, 'proto/descriptors.binpb'));
  expect(descriptorsIn(root).equals(descriptorsIn(fresh)), 'descriptors are current').toBe(true);
});
