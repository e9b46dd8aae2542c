import { layers } from './layers.ts';
import { codeOnly, moduleOf, placeOf, type SourceFile } from './source-files.ts';

/** Code that only some modules may contain. */
interface Ban {
  readonly name: string;
  readonly pattern: RegExp;
  /** Modules that may. */
  readonly modules: readonly string[];
  readonly instead: string;
}

const EDGE_MODULES = ['base/env', 'server', 'cli', 'testing'];

/** It looks at the global timers and `Date`, to tell whether a test has replaced them. */
const FAKE_TIMERS = 'src/testing/fake-timers.ts';

/** Everything nondeterministic enters through `env/`: a ban missing here breaks the simulation. */
export const bans: readonly Ban[] = [
  ban('Date.now', /\bDate\s*\.\s*now\b/g, 'env.clock.wallMs'),
  ban(
    'the date of now',
    /\bnew\s+Date\s*(?:\(\s*\)|[;,)\]}]|$)|(?<!new\s)\bDate\(\s*\)/gm,
    'env.clock.wallMs',
  ),
  ban('performance', /\bperformance\s*\./g, 'env.clock.monotonicMs'),
  ban('Math.random', /\bMath\s*\.\s*random\b/g, 'env.random'),
  ban(
    'random bytes',
    /\b(?:randomUUID|randomBytes|randomInt|randomFill\w*|getRandomValues)\b/g,
    'env.random',
  ),
  ban('a timer', /(?<![.\w])(?:globalThis\.)?set(?:Timeout|Interval|Immediate)\b/g, 'env.timers'),
  // Fake timers hold it back.
  ban('queueMicrotask', /(?<![.\w])queueMicrotask\b/g, 'realTime.queueMicrotask'),
  ban('AbortSignal.timeout', /\bAbortSignal\s*\.\s*timeout\b/g, 'env.timers'),
  ban('fetch', /(?<![.\w#])fetch\s*\(/g, 'the Transport of rpc/'),
  {
    ...ban('process', /(?<![.\w])(?:globalThis\.)?process\s*\./g, 'what the constructor is given'),
    modules: EDGE_MODULES,
  },
];

function ban(name: string, pattern: RegExp, instead: string): Ban {
  return { name, pattern, modules: ['base/env'], instead };
}

/** Banned code outside the modules that may, and anything asynchronous in pure modules. */
export function checkBannedCalls(files: readonly SourceFile[]): string[] {
  return files.flatMap((file) => {
    if (file.path === FAKE_TIMERS) return [];
    const code = codeOnly(file.text);
    const module = moduleOf(file.path) ?? '';
    const findings = bans
      .filter(({ modules }) => !modules.includes(module))
      .flatMap(({ name, pattern, instead }) =>
        [...code.matchAll(pattern)].map(
          ({ index }) => `${placeOf(file, index)} uses ${name}, use ${instead}`,
        ),
      );
    if (layers.get(module)?.isPure) findings.push(...findAsync(file, code));
    return findings;
  });
}

function findAsync(file: SourceFile, code: string): string[] {
  return [...code.matchAll(/\b(?:await|async|Promise)\b/g)].map(
    ({ index, 0: word }) => `${placeOf(file, index)} has ${word} in a pure module`,
  );
}
