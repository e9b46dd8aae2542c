// Makes the package fit for users' bundlers, which follow neither `createRequire` nor a path from
// `import.meta.url`. The sources use both, and this plugin rewrites each use.
import { readdirSync, readFileSync } from 'node:fs';
import { basename, join, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import { RolldownMagicString } from 'rolldown';

const installation = fileURLToPath(new URL('installation.mjs', import.meta.url));

/** These have native code, or read files of their own. See `requireInstalled`. */
const NEVER_BUNDLED = new Set(['level', '@node-rs/crc32', 'grpc-health-check', '@grpc/reflection']);

/** Jest cannot `require` an ES module, so the package carries this library as CommonJS. */
export const WASM_CODECS = { name: '@platformatic/wasm-utils', file: 'wasm-codecs.cjs' };

const MADE_REQUIRE = /const require = createRequire\(import\.meta\.url\);/g;
const REQUIRE_CALL = /(?:createRequire\(import\.meta\.url\)|\brequire)\(\s*'([^']+)',?\s*\)/g;

/** Entries import `supported-node.ts` first, so this chunk runs before any library. */
export const firstChunk = { name: 'installation', test: /supported-node\.ts$|installation\.mjs$/ };

/** @param root the folder of the repository */
export function portable(root) {
  /** For each file of `lazy/`, the libraries that it can load. */
  const loaders = new Map();
  const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));

  function replacement(name, id, code) {
    if (name === '../../package.json') return `(${JSON.stringify({ version })})`;
    if (NEVER_BUNDLED.has(name)) return `installation.requireInstalled('${name}')`;
    // Every bundler follows a `require` in a CommonJS file, and the library still loads at first
    // use.
    const file = `${basename(id, '.ts')}.cjs`;
    if (!code.toString().includes('import lazy '))
      code.append(`\nimport lazy from 'lazy:${file}';`);
    loaders.set(file, (loaders.get(file) ?? new Set()).add(name));
    return `lazy['${name}']()`;
  }

  return {
    name: 'portable',
    enforce: 'pre',
    // Entries and chunks are all one folder below dist/.
    resolveId: (id) =>
      id.startsWith('lazy:') ? { id: `../lazy/${id.slice(5)}`, external: true } : null,
    load(id) {
      if (!id.endsWith('/src/base/rpc/protobuf/proto-text.ts')) return null;
      const texts = JSON.stringify(protoTexts(join(root, 'proto')));
      return `const texts = ${texts};\nexport const protoText = (file) => texts[file];`;
    },
    transform(text, id) {
      const isFirst = id.endsWith('/src/base/env/supported-node.ts');
      if (!id.endsWith('.ts') || !(isFirst || text.includes('import.meta'))) return null;
      const code = new RolldownMagicString(text);
      const uses = new RegExp(
        `${MADE_REQUIRE.source}|${REQUIRE_CALL.source}|(import\\.meta\\.url)|import \\{ createRequire \\}.*`,
        'g',
      );
      for (const { 0: use, 1: name, 2: url, index } of text.matchAll(uses)) {
        const instead = name ? replacement(name, id, code) : url ? 'installation.moduleUrl' : ';';
        code.overwrite(index, index + use.length, instead);
      }
      // In the package, every module is one folder below dist/.
      if (id.endsWith('/proto-directory.ts')) code.replace('../../../proto', '../../proto');
      const left = /import\.meta|createRequire/.exec(code.toString());
      if (left !== null) throw new Error(`${id} uses ${left[0]} in a way that no bundle can keep`);
      code.append(`\nimport * as installation from ${JSON.stringify(installation)};`);
      if (isFirst) code.append(`\nimport ${JSON.stringify(installation)};`);
      return { code: code.toString(), map: code.generateMap({ hires: 'boundary' }).toString() };
    },
    generateBundle() {
      for (const [file, names] of loaders) {
        const lines = [...names].map((name) => {
          const target = name === WASM_CODECS.name ? `./${WASM_CODECS.file}` : name;
          return `exports['${name}'] = () => require('${target}');\n`;
        });
        this.emitFile({ type: 'asset', fileName: `lazy/${file}`, source: lines.join('') });
      }
    },
  };
}

/** All messages of these files have generated codecs, so no program parses them. */
const NEVER_PARSED = /\b(key|log|queue|multiplex|raft|replication)\.proto$/;

/** Without comments, which are most of each file. */
export function protoTexts(folder) {
  const files = readdirSync(folder, { recursive: true }).filter(
    (file) => file.endsWith('.proto') && !NEVER_PARSED.test(file),
  );
  const textOf = (file) =>
    readFileSync(join(folder, file), 'utf8').replace(/^ *(\/\/.*)?\r?\n/gm, '');
  return Object.fromEntries(files.sort().map((file) => [file.replaceAll(sep, '/'), textOf(file)]));
}
