// Packs the package, installs it into empty folders, and uses it there as users do.
// `npm run package-check -- jest types` runs only those parts. `--results FILE` writes
// {passed, failed} for `.ci/sum.mjs`.
import { rmSync, writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import bundles from './package/bundles.mjs';
import contents from './package/contents.mjs';
import examples from './package/examples.mjs';
import jest from './package/jest.mjs';
import manual from './package/manual.mjs';
import nodes from './package/nodes.mjs';
import releases from './package/releases.mjs';
import runtimes from './package/runtimes.mjs';
import tutorial from './package/tutorial.mjs';
import types from './package/types.mjs';
import { counts, fail, work } from './package/workshop.mjs';

const parts = {
  contents,
  tutorial,
  examples,
  types,
  releases,
  nodes,
  jest,
  bundles,
  runtimes,
  manual,
};

try {
  const { values, positionals } = parseArgs({
    options: { results: { type: 'string' } },
    allowPositionals: true,
  });
  for (const name of positionals.length > 0 ? positionals : Object.keys(parts)) {
    try {
      if (Object.hasOwn(parts, name)) await parts[name]();
      else fail(name, `there is no such part; choose from ${Object.keys(parts).join(', ')}`);
    } catch (error) {
      fail(`${name}: the package and its tools can be installed`, error);
    }
  }
  if (values.results !== undefined) writeFileSync(values.results, JSON.stringify(counts));
} finally {
  rmSync(work, { recursive: true, force: true });
}
console.log(`package: ${counts.passed} passed, ${counts.failed} failed`);
process.exitCode = counts.failed === 0 ? 0 : 1;
