// Keeps the compiled sources between runs. Workers, and the programs that tests start, inherit the
// variable. Each would otherwise strip the types of all sources again.
import { enableCompileCache } from 'node:module';
import { fileURLToPath } from 'node:url';

process.env['NODE_COMPILE_CACHE'] ??= fileURLToPath(
  new URL('../../node_modules/.cache/varve/compiled', import.meta.url),
);
enableCompileCache();
