// Installs what the scripts need, when it is missing or out of date. Plain JavaScript without
// dependencies, because it runs on whatever Node the machine has, before the pinned one is there.
import { spawnSync } from 'node:child_process';
import { chmodSync, existsSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = join(dirname(fileURLToPath(import.meta.url)), '..');
const lockfile = join(root, 'package-lock.json');
const installed = join(root, 'node_modules', '.package-lock.json');
const shim = join(root, 'node_modules', '.bin', 'varve');
const isWindows = process.platform === 'win32';

const isCurrent = () =>
  existsSync(installed) &&
  existsSync(join(root, 'node_modules', '.bin', 'node')) &&
  statSync(installed).mtimeMs >= statSync(lockfile).mtimeMs;

if (!isCurrent()) {
  console.error('varve: installing dependencies…');
  const npm = process.env.npm_execpath;
  const command = npm === undefined ? 'npm' : process.execPath;
  // Not `npm ci`: it refuses a lock file without the builds for other platforms that a registry may
  // lack. With `--no-save` this installs what the lock file says, too.
  const args = ['install', '--no-save', '--no-audit', '--no-fund', '--loglevel=error'];
  const result = spawnSync(command, npm === undefined ? args : [npm, ...args], {
    cwd: root,
    stdio: ['ignore', 2, 2],
    // On Windows `npm` is a batch file.
    shell: isWindows && npm === undefined,
    env: { ...process.env, NODE_ENV: '' },
  });
  if (result.status !== 0) process.exit(result.status ?? 1);
}

// In a clone `npx varve` runs the sources; the published package runs its build.
const source = "#!/usr/bin/env node\nimport('../../src/cli/main.ts');\n";
if (!existsSync(shim) || readFileSync(shim, 'utf8') !== source) {
  writeFileSync(shim, source);
  chmodSync(shim, 0o755);
}
// Windows does not read the first line of a script.
if (isWindows) writeFileSync(`${shim}.cmd`, '@node "%~dp0varve" %*\r\n');

// So do programs in a clone that import `varve/client`, until somebody builds the package.
for (const entry of ['client', 'server', 'testing']) {
  const built = join(root, 'dist', entry, 'main.js');
  if (existsSync(built)) continue;
  mkdirSync(dirname(built), { recursive: true });
  const code = `export * from '../../src/${entry}/main.ts';\n`;
  writeFileSync(built, code);
  writeFileSync(built.replace(/js$/, 'd.ts'), code);
}
