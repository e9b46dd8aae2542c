import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { runInNewContext } from 'node:vm';
import type { Clock } from '../base/env/ports.ts';
import { realTime } from '../base/env/real-time.ts';

export interface RealTimeCopy {
  readonly exports: object;
  /** The wall clock that the copy sees. */
  readonly clock: Pick<Clock, 'wallMs'>;
}

/**
 * Loads a private copy of a CommonJS package whose timers and `Date` stay real when a test fakes
 * the global ones. Its files get them as parameters, the way in which Node gives them `require`.
 * Other packages that it requires are the shared ones.
 *
 * @param from the URL of the module that asks for it
 * @returns undefined in a bundle, which has no files of the package
 */
export function requireInRealTime(name: string, from: string): RealTimeCopy | undefined {
  let entry: string;
  try {
    entry = createRequire(from).resolve(name);
  } catch {
    return undefined;
  }
  const { nextTick, monotonicMs: _, ...timers } = realTime;
  const RealDate: DateConstructor = runInNewContext('Date');
  const globals = {
    ...timers,
    Date: RealDate,
    process: new Proxy(process, {
      get: (target, name) => (name === 'nextTick' ? nextTick : Reflect.get(target, name)),
    }),
  };
  const shared = createRequire(entry);
  const modules = new Map<string, { exports: object }>();

  function load(path: string): object {
    const known = modules.get(path);
    if (known !== undefined) return known.exports;
    const module = { exports: {} };
    modules.set(path, module);
    const require = (id: string): unknown => {
      if (!id.startsWith('.')) return shared(id);
      // Node's own search for the file is slow. The package names each without its `.js`.
      const file = join(dirname(path), id);
      return id.endsWith('.json') ? shared(file) : load(`${file}.js`);
    };
    const scope = {
      ...globals,
      module,
      exports: module.exports,
      require,
      __dirname: dirname(path),
    };
    // Not `vm.compileFunction`: under jest that leaves the test's realm, and `instanceof` fails.
    const source = `${readFileSync(path, 'utf8')}\n//# sourceURL=${path}`;
    new Function(...Object.keys(scope), source)(...Object.values(scope));
    return module.exports;
  }

  return { exports: load(entry), clock: { wallMs: () => RealDate.now() } };
}
