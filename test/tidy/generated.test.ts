import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { root } from './source-files.ts';

function generatedIn(base: string) {
  const folder = join(base, 'src/rpc/generated');
  const names = readdirSync(folder, { recursive: true }).filter((name) => name.endsWith('.ts'));
  return Object.fromEntries(names.map((name) => [name, readFileSync(join(folder, name), 'utf8')]));
}

test('the generated types follow the .proto files; if not, run `npm run generate`', () => {
  const fresh = mkdtempSync(join(tmpdir(), 'varve-generated-'));
  onTestFinished(() => rmSync(fresh, { recursive: true }));
  const buf = join(root, 'node_modules/@bufbuild/buf/bin/buf');
  const args = [buf, 'generate', '--template', '.ci/buf.gen.yaml', '--output', fresh];
  execFileSync(process.execPath, args, { cwd: root });
  expect(generatedIn(root)).toEqual(generatedIn(fresh));
});
