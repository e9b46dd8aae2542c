import { mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const MIB = 1024 ** 2;

/** How nodes are held to their memory. */
export interface Limits extends Disposable {
  readonly name: string;
  /** Whether the kernel kills a node that needs more. */
  readonly isEnforced: boolean;
  /** What the command of that node begins with. */
  prefix(id: number): readonly string[];
  readonly nodeFlags: readonly string[];
  /** Changes the limit of a node that does not run. An emulated one stays. */
  set(id: number, mib: number): void;
}

/** Real limits where this process may make cgroups. Dispose of them after the nodes have ended. */
export function limitsOf(ids: readonly number[], mib: number): Limits {
  try {
    return cgroups(ids, mib);
  } catch (error) {
    return emulated(mib, error);
  }
}

/** A cgroup for each node, below that of this process. The first of several is limited by a parent. */
function cgroups(ids: readonly number[], mib: number): Limits {
  const own = /^\d+:memory:(.*)$/m.exec(readFileSync('/proc/self/cgroup', 'utf8'))?.[1];
  if (own === undefined) throw new Error('the memory controller of cgroup v1 is missing');
  const limited = (id: number) => join('/sys/fs/cgroup/memory', own, `varve-${process.pid}-${id}`);
  const joined = (id: number) =>
    ids.length > 1 && id === ids[0] ? join(limited(id), 'node') : limited(id);
  const set = (id: number, to: number): void =>
    writeFileSync(join(limited(id), 'memory.limit_in_bytes'), `${to * MIB}`);
  const made: string[] = [];
  const remove = (): void => {
    for (const path of made.toReversed()) rmdirSync(path);
  };
  try {
    for (const id of ids) {
      for (const path of new Set([limited(id), joined(id)])) {
        mkdirSync(path);
        made.push(path);
      }
      set(id, mib);
      writeFileSync(join(joined(id), 'memory.swappiness'), '0');
    }
  } catch (error) {
    remove();
    throw error;
  }
  return {
    name: ids.length > 1 ? `in cgroups (node ${ids[0]}: the limit is its parent's)` : 'in a cgroup',
    isEnforced: true,
    prefix: (id) => ['sh', '-c', 'echo $$ > "$0/cgroup.procs" && exec "$@"', joined(id)],
    nodeFlags: [],
    set,
    [Symbol.dispose]: remove,
  };
}

/** The nodes are told the limit and get the heap that goes with it, but nothing enforces it. */
function emulated(mib: number, why: unknown): Limits {
  const probe = new URL(`limit-probe.ts?bytes=${mib * MIB}`, import.meta.url);
  return {
    name: `emulated (${why})`,
    isEnforced: false,
    prefix: () => [],
    nodeFlags: [
      `--max-old-space-size=${mib / 2}`,
      `--max-semi-space-size=${Math.ceil(mib / 128)}`,
      ...['--import', probe.href],
    ],
    set() {},
    [Symbol.dispose]() {},
  };
}
