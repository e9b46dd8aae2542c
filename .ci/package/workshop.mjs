// What all parts of the package check share: the packed package, users' projects, and the count.
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readdirSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

export const root = fileURLToPath(new URL('../..', import.meta.url));
export const work = mkdtempSync(join(tmpdir(), 'varve-package-'));
export const counts = { passed: 0, failed: 0 };

/** The versions of users' tools. The manual names them: src/manual/reference/runtimes.md. */
const TOOLS = {
  '@types/jest': '30.0.1',
  '@types/node': '26.6.13',
  bun: '1.5.0',
  deno: '2.9.10',
  esbuild: '0.28.2',
  jest: '30.5.2',
  'ts-jest': '29.4.16',
  // The oldest that the types support. ts-jest cannot use the newest.
  typescript: '5.9.3',
};

export async function check(name, body) {
  try {
    await body();
    counts.passed++;
    console.log(`ok      ${name}`);
  } catch (error) {
    fail(name, error);
  }
}

export function fail(name, error) {
  counts.failed++;
  // The message of a program that has failed ends with its standard error.
  const text = error.stdout === undefined ? (error.stack ?? error) : error.stdout + error.message;
  console.log(`FAILED  ${name}\n${text}`);
}

/** Runs a program to its end and returns what it has printed. Throws unless it ends with 0. */
export const run = (cwd, command, args, input) =>
  execFileSync(command, args, { cwd, input, encoding: 'utf8', stdio: 'pipe', timeout: 300_000 });

const npm = (cwd, ...args) =>
  run(cwd, 'npm', [...args, '--no-audit', '--no-fund', '--loglevel=error']);

export function emptyFolder(name) {
  const folder = join(work, name);
  mkdirSync(folder);
  return folder;
}

/** A project with the programs of fixtures/, and with these packages installed. */
export function project(name, packages) {
  const folder = emptyFolder(name);
  // Newer versions of npm ask whether a package may run its install script; these fetch their
  // binaries.
  const allowScripts = { node: true, bun: true, deno: true, esbuild: true };
  writeFileSync(join(folder, 'package.json'), JSON.stringify({ private: true, allowScripts }));
  cpSync(join(root, '.ci/package/fixtures'), folder, { recursive: true });
  npm(folder, 'install', ...packages);
  return folder;
}

export const tools = (...names) => names.map((name) => `${name}@${TOOLS[name]}`);

export const bin = (folder, name) => join(folder, 'node_modules/.bin', name);

/** The path of the packed package. */
export function tarball() {
  const find = () => readdirSync(work).find((name) => name.endsWith('.tgz'));
  if (find() === undefined) npm(root, 'pack', '--pack-destination', work);
  return join(work, find());
}

let plain;

/** A project that has only the package. */
export function app() {
  plain ??= project('app', [tarball()]);
  return plain;
}

/** Installs a release of Node and returns its path. */
export const installNode = (version) => bin(project(`node${version}`, [`node@${version}`]), 'node');
