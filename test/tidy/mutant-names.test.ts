import { spawnSync } from 'node:child_process';
import { cpSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { allMutants } from '../mutants/catalogue.ts';
import { mutated } from '../mutants/mutant.ts';
import { ROOT } from '../runner/tiers.ts';
import { TemporaryFolder } from '../support/processes.ts';

// After a rename, a mutant may use a name that is gone. It then crashes, and any check catches it.

/** An unknown name, property or export. Unreachable code has the type `never`. */
const UNKNOWN_NAME = /^.*error TS(?:2304|2305|2339|2551|2552|2724|18004):(?!.*type 'never').*$/gm;

/** Writes the sources with as many of the bugs as fit together, and returns the other mutants. */
function plant(mutants, folder) {
  cpSync(join(ROOT, 'src'), join(folder, 'src'), { recursive: true });
  return mutants.filter((mutant) => {
    const path = join(folder, mutant.file);
    const source = readFileSync(path, 'utf8');
    if (source.split(mutant.find).length !== 2) return true;
    writeFileSync(path, mutated(mutant, source));
    return false;
  });
}

test('mutants use only names that exist', () => {
  using folder = new TemporaryFolder();
  for (const name of ['package.json', 'tsconfig.json'])
    cpSync(join(ROOT, name), join(folder.path, name));
  symlinkSync(join(ROOT, 'node_modules'), join(folder.path, 'node_modules'), 'junction');
  const tsc = [join(ROOT, 'node_modules/typescript/bin/tsc'), '--noEmit', '--pretty', 'false'];
  let output = '';
  for (let left = allMutants(); left.length > 0;) {
    const others = plant(left, folder.path);
    expect(others, 'these have no place in the sources').not.toEqual(left);
    left = others;
    output += spawnSync(process.execPath, tsc, { cwd: folder.path, encoding: 'utf8' }).stdout;
  }
  expect(output, 'mutants leave names unused, so the types were checked').toContain('TS6133');
  expect(output.match(UNKNOWN_NAME) ?? []).toEqual([]);
});
