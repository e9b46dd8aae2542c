#!/usr/bin/env node
import * as modules from 'node:module';
import { join } from 'node:path';

// An older Node could not even read what is imported below, and would show where.
const [major = 0, minor = 0] = process.versions.node.split('.').map(Number);
if (major < 22 || (major === 22 && minor < 19)) {
  process.stderr.write(`varve needs Node.js 22.19 or later, this is ${process.versions.node}\n`);
  process.exit(1);
}

// Before anything reads a file: libuv makes its pool of threads at the first use, and with the four
// that it has by itself the flusher could sync only two files at a time.
process.env['UV_THREADPOOL_SIZE'] ??= '16';
// The command tells errors in its own words. grpc-js would print others beside them.
process.env['GRPC_VERBOSITY'] ??= 'NONE';
// LevelDB makes its files with the rights that the process leaves them: none for other users.
process.umask(0o077);

// Saves a sixth of a start. Node would keep it in /tmp, where somebody else could lay what we then
// run; without a home there is none.
const { NODE_COMPILE_CACHE, XDG_CACHE_HOME, HOME, LOCALAPPDATA } = process.env;
const caches = XDG_CACHE_HOME || (HOME ? join(HOME, '.cache') : LOCALAPPDATA);
const directory = NODE_COMPILE_CACHE || (caches && join(caches, 'varve'));
if (directory) modules.enableCompileCache(directory);

void import('./run-process.ts').then(({ runProcess }) => runProcess());
