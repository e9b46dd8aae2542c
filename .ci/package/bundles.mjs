// Programs that esbuild has bundled, run in a folder that has nothing else.
import { join } from 'node:path';
import { bin, check, emptyFolder, project, run, tarball, tools } from './workshop.mjs';

/** What many projects put in front of an ES module bundle for their CommonJS libraries. */
const BANNER =
  "--banner:js=import { createRequire } from 'node:module'; const require = createRequire(import.meta.url);";

const BUILDS = [
  ['an ES module', 'mjs', ['--format=esm']],
  ['a minified ES module with a banner', 'mjs', ['--format=esm', '--minify', BANNER]],
  ['CommonJS', 'cjs', ['--format=cjs']],
];

export default async function bundles() {
  const folder = project('bundles', [tarball(), ...tools('esbuild')]);
  for (const [index, [name, extension, options]] of BUILDS.entries()) {
    const empty = emptyFolder(`bundle${index}`);
    const bundleAndRun = (program, ...args) => {
      const file = join(empty, `program.${extension}`);
      const ordinary = ['--bundle', '--platform=node', `--outfile=${file}`];
      run(folder, bin(folder, 'esbuild'), [program, ...ordinary, ...options]);
      run(empty, process.execPath, [file, ...args]);
    };
    await check(`esbuild, ${name}: a service works with a broker in memory`, () =>
      bundleAndRun('service.mjs'),
    );
    await check(`esbuild, ${name}: what needs native code says how to get it`, () =>
      bundleAndRun('without-level.mjs'),
    );
    await check(`esbuild, ${name}: import and require give the same classes`, () =>
      bundleAndRun('one-copy.cjs'),
    );
  }
}
