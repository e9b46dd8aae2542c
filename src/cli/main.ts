#!/usr/bin/env node
import * as modules from 'node:module';
import { join } from 'node:path';

// An older Node could not even parse the imports below, and would print a syntax error.
if (Number.parseInt(process.versions.node, 10) < 26) {
  process.stderr.write(`varve needs Node.js 26 or later, this is ${process.versions.node}\n`);
  process.exit(1);
}

// Must precede any file access: libuv creates its thread pool on first use, and with its default of
// four threads the flusher could sync only two files at a time.
process.env['UV_THREADPOOL_SIZE'] ??= '16';
// The command tells errors in its own words. grpc-js would print others beside them.
process.env['GRPC_VERBOSITY'] ??= 'NONE';
// LevelDB creates its files under the umask. Other users must have no access.
process.umask(0o077);

// The compile cache saves a sixth of a start. Node would keep it in /tmp, where another user could
// plant code. Without a home directory there is no cache.
const { NODE_COMPILE_CACHE, XDG_CACHE_HOME, HOME, LOCALAPPDATA } = process.env;
const caches = XDG_CACHE_HOME || (HOME ? join(HOME, '.cache') : LOCALAPPDATA);
const directory = NODE_COMPILE_CACHE || (caches && join(caches, 'varve'));
if (directory) modules.enableCompileCache(directory);

void import('./run-process.ts').then(({ runProcess }) => runProcess());
