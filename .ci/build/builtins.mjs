import { RolldownMagicString } from 'rolldown';

/** Node loads parts of these modules only when a program reads the getter for them. */
const IMPORT = /^import (.+) from (["']node:(?:crypto|fs|util|net|tls|perf_hooks|v8)["']);$/gm;
const NAMES_OR_DEFAULT = /^(\{[^}]+\}|[\w$]+)$/;

/**
 * An `import` of one of Node's modules reads all its getters, and so loads Web Crypto, `fetch` and
 * more. This takes only the names that a chunk uses. A `const` is not hoisted, so no two chunks may
 * import each other while they load.
 */
export const builtins = {
  name: 'builtins',
  renderChunk(text, { fileName }) {
    const code = new RolldownMagicString(text);
    for (const { 0: line, 1: names, 2: module, index } of text.matchAll(IMPORT)) {
      if (!NAMES_OR_DEFAULT.test(names))
        throw new Error(`${fileName} has "${line}": import either names or the default`);
      const instead = `const ${names.replaceAll(' as ', ': ')} = process.getBuiltinModule(${module});`;
      code.overwrite(index, index + line.length, instead);
    }
    return { code: code.toString(), map: code.generateMap({ hires: 'boundary' }).toString() };
  },
};
