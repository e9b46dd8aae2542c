import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { ROOT } from './tiers.ts';

const TSC = 'node_modules/typescript/bin/tsc';
const BIOME = ['node_modules/@biomejs/biome/bin/biome', 'check', '--error-on-warnings'];
const INCREMENTAL = ['--incremental', '--tsBuildInfoFile', 'node_modules/.cache/varve/tsc.json'];

/**
 * Checks types, style and the protobuf files, and returns whether all passed. With `changed` the
 * linter reads only those files, and leaves out the three rules that scan the whole project.
 */
export function runStaticChecks(changed?: readonly string[]): boolean {
  const linted =
    changed === undefined
      ? ['.']
      : [
          ...['--config-path', '.biome.quick.json', '--files-ignore-unknown=true'],
          // Without any path it would read all files.
          ...['package.json', ...changed.filter((path) => existsSync(ROOT + path))],
        ];
  const checks = {
    types: [TSC, '-p', '.', '--noEmit', ...INCREMENTAL],
    'types of the console': [TSC, '-p', 'src/tools/console/page'],
    style: [...BIOME, ...linted],
    protobuf: ['node_modules/@bufbuild/buf/bin/buf', 'lint', 'proto'],
  };
  return Object.entries(checks).every(([name, args]) => {
    console.log(`checking ${name}`);
    return spawnSync(process.execPath, args, { cwd: ROOT, stdio: 'inherit' }).status === 0;
  });
}
