import { RolldownMagicString } from 'rolldown';

/** Node loads parts of these modules only when a program reads the getter for them. */
const NAMED_IMPORT =
  /^import \{([^}]+)\} from ("node:(?:crypto|fs|util|net|tls|perf_hooks|v8)");$/gm;

/**
 * An `import` of one of Node's modules reads all its getters, and so loads Web Crypto, `fetch` and more.
 * This takes only the names that a chunk uses.
 */
export const builtins = {
  name: 'builtins',
  renderChunk(text) {
    const code = new RolldownMagicString(text);
    for (const { 0: line, 1: names, 2: module, index } of text.matchAll(NAMED_IMPORT)) {
      const instead = `const {${names.replaceAll(' as ', ': ')}} = process.getBuiltinModule(${module});`;
      code.overwrite(index, index + line.length, instead);
    }
    return { code: code.toString(), map: code.generateMap({ hires: 'boundary' }).toString() };
  },
};
