// The types of all entries compile with their own files checked too, and need no package but those
// of Node.
import { copyFileSync } from 'node:fs';
import { join } from 'node:path';
import { bin, check, project, root, run, tarball, tools } from './workshop.mjs';

/** The extension of the program, `module` and `moduleResolution`. */
const MODES = [
  ['mts', 'node16', 'node16'],
  ['cts', 'node16', 'node16'],
  ['mts', 'nodenext', 'nodenext'],
  ['cts', 'nodenext', 'nodenext'],
  ['ts', 'esnext', 'bundler'],
];

export default async function types() {
  const folder = project('types', [tarball(), ...tools('typescript', '@types/node')]);
  for (const extension of ['mts', 'cts']) {
    copyFileSync(join(folder, 'use.ts'), join(folder, `use.${extension}`));
  }
  // Each compiler has its own default for CommonJS.
  await compile(folder, bin(folder, 'tsc'), [...MODES, ['ts', 'commonjs', 'node10']]);
  await compile(folder, bin(root, 'tsc'), [...MODES, ['ts', 'commonjs', 'bundler']]);
}

async function compile(folder, tsc, modes) {
  const version = run(folder, tsc, ['--version']).trim().replace('Version', 'TypeScript');
  for (const [extension, module, resolution] of modes) {
    await check(`${version}: a .${extension} file compiles as ${module} with ${resolution}`, () =>
      run(folder, tsc, [
        ...['--noEmit', '--strict', '--skipLibCheck', 'false', '--skipDefaultLibCheck'],
        ...['--target', 'es2022', '--lib', 'es2022', '--types', 'node'],
        ...['--module', module, '--moduleResolution', resolution, `use.${extension}`, 'fakes.ts'],
      ]),
    );
  }
}
