// Builds the published package into dist/: the types that users reach, and the code in few files
// (see build/chunks.mjs). Code finds proto/ two folders up, which holds for src/MODULE/,
// dist/ENTRY/ and dist/chunks/ alike. `node .ci/build.mjs FOLDER` builds into that folder instead.
// `--quick` leaves out the types and the CommonJS files.
//
// Node, Bun, Deno and bundlers get the ES modules for both `import` and `require` (see `exports` in
// package.json), so a program has one copy of each class. The CommonJS files are for loaders that
// cannot `require` an ES module, such as Jest's.
import { spawnSync } from 'node:child_process';
import { chmodSync, existsSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { build } from 'vite';
import { pageFiles } from '../src/tools/console/page-files.ts';
import { codeSplitting } from './build/chunks.mjs';
import { copyDeclarations } from './build/declarations.mjs';
import { portable, WASM_CODECS } from './build/portable.mjs';

const LIBRARIES = ['server', 'client', 'testing'];
const root = join(dirname(fileURLToPath(import.meta.url)), '..');
const { values, positionals } = parseArgs({
  options: { quick: { type: 'boolean' } },
  allowPositionals: true,
});
const out = resolve(positionals[0] ?? join(root, 'dist'));
const require = createRequire(import.meta.url);
const typescript = dirname(require.resolve('typescript/package.json'));

// What was renamed or deleted in src/ must not live on in the package.
rmSync(out, { recursive: true, force: true });

const page = JSON.stringify(await pageFiles());
/** The package carries the finished page, and needs neither its libraries nor a bundler. */
const consolePage = {
  name: 'console-page',
  load: (id) =>
    id.endsWith('/src/tools/console/page-files.ts')
      ? `export const pageFiles = async () => (${page});`
      : null,
};

const bundle = (input, output, options) =>
  build({
    root,
    configFile: false,
    logLevel: 'warn',
    // As a dependency valibot would keep its optional peer, TypeScript, in an install without dev
    // tools. The small libraries are ES modules, which Jest cannot `require`, and each file of
    // theirs would add to the time of a start.
    ssr: {
      noExternal: ['valibot', /^@platformatic\//, '@exodus/bytes', 'leven', 'tinyqueue'],
    },
    build: {
      ssr: true,
      outDir: out,
      // An older Node must be able to parse it, to say which one is needed. So must Jest.
      target: 'node22',
      emptyOutDir: false,
      emitAssets: true,
      ...options,
      rolldownOptions: {
        input,
        preserveEntrySignatures: 'allow-extension',
        output: {
          // They are in the types; a process keeps the text of all that it has loaded.
          comments: { jsdoc: false },
          // One character beyond Latin-1 would make a whole file take two bytes for each.
          minify: {
            compress: false,
            mangle: false,
            codegen: { removeWhitespace: false, asciiOnly: true },
          },
          polyfillRequire: false,
          dynamicImportInCjs: false,
          ...output,
        },
      },
    },
    plugins: [consolePage, portable(root)],
  });

const entries = (modules) =>
  Object.fromEntries(
    modules.map((module) => [`${module}/main`, join(root, 'src', module, 'main.ts')]),
  );
const files = (format, extension) => ({
  format,
  entryFileNames: `[name].${extension}`,
  chunkFileNames: `chunks/[name].${extension}`,
  codeSplitting,
});

await bundle(entries(['cli', ...LIBRARIES]), files('es', 'js'), {
  sourcemap: true,
  license: { fileName: 'LICENSES.md' },
});
if (!values.quick) await bundle(entries(LIBRARIES), { ...files('cjs', 'cjs'), strict: true });
await bundle(
  require.resolve(`${WASM_CODECS.name}/bundled`),
  { format: 'cjs', strict: true, entryFileNames: `lazy/${WASM_CODECS.file}` },
  { license: { fileName: 'lazy/LICENSES.md' } },
);

const command = join(out, 'cli', 'main.js');
if (!existsSync(command)) {
  console.error(`varve: the build has no ${command}, which package.json names as the command`);
  process.exit(1);
}
chmodSync(command, 0o755);

if (!values.quick) buildTypes();

function buildTypes() {
  const allTypes = join(out, 'all-types');
  const result = spawnSync(
    process.execPath,
    [
      ...[join(typescript, 'bin', 'tsc'), '-p', root, '--outDir', allTypes],
      ...['--noEmitOnError', '--emitDeclarationOnly'],
    ],
    { stdio: 'inherit' },
  );
  if (result.error) throw result.error;
  if (result.status !== 0) process.exit(result.status ?? 1);
  const mains = LIBRARIES.map((module) => join(module, 'main'));
  copyDeclarations(mains, allTypes, join(out, 'types'));
  rmSync(allTypes, { recursive: true });

  // An ES module can import the types of CommonJS, but not the other way round. Both share these.
  writeFileSync(join(out, 'types', 'package.json'), '{ "type": "commonjs" }\n');
  for (const module of LIBRARIES) {
    writeFileSync(join(out, module, 'main.d.ts'), `export * from '../types/${module}/main.js';\n`);
  }
}
