import { readFile } from 'node:fs/promises';
import { totalmem } from 'node:os';
import { getHeapStatistics } from 'node:v8';

export interface ProcessMemory {
  /** The least of the machine's memory and the limits of all cgroups above the process. */
  readonly realBytes: number;
  /** What lasting objects may take. */
  readonly heapBytes: number;
}

/** Gives an empty text for a file that is missing. */
type ReadText = (path: string) => Promise<string>;

export async function processMemory(): Promise<ProcessMemory> {
  const read: ReadText = (path) => readFile(path, 'utf8').catch(() => '');
  const realBytes = Math.min(totalmem(), await cgroupLimit(read, process.constrainedMemory()));
  const flags = [process.env['NODE_OPTIONS'], ...process.execArgv].join(' ');
  return {
    realBytes,
    heapBytes: usableHeap(realBytes, getHeapStatistics().heap_size_limit, flags),
  };
}

/** The limit of the heap if V8 has derived its own from more memory than there is, or `Infinity`. */
export async function unseenHeapLimit(): Promise<number> {
  const { realBytes, heapBytes } = await processMemory();
  return realBytes < seenBytes() ? heapBytes : Infinity;
}

/** Whether a cgroup gives the process less than the machine has. */
export const hasMemoryLimit = async (): Promise<boolean> =>
  (await processMemory()).realBytes < totalmem();

const seenBytes = (): number => Math.min(totalmem(), process.constrainedMemory() || Infinity);

/**
 * Node.js reads only the process's own cgroup, but a pod, a task or a systemd slice limits a parent.
 * On cgroup v1 it also reports a soft limit, which the process may exceed.
 *
 * @param reportedBytes by Node.js; 0 for none
 */
export async function cgroupLimit(read: ReadText, reportedBytes = 0): Promise<number> {
  const groups = await read('/proc/self/cgroup');
  const v1 = /^\d+:(?:\w+,)*memory(?:,\w+)*:(.*)$/m.exec(groups)?.[1];
  const names = (v1 ?? /^0::(.*)$/m.exec(groups)?.[1] ?? '').split('/').filter(Boolean);
  const root = v1 === undefined ? '/sys/fs/cgroup' : '/sys/fs/cgroup/memory';
  const folders = [root, ...names.map((_, at) => [root, ...names.slice(0, at + 1)].join('/'))];
  const sizesIn = (file: string, pattern = /^(\d+)$/m): Promise<number[]> =>
    Promise.all(
      folders.map(async (each) => Number(pattern.exec(await read(`${each}/${file}`))?.[1])),
    );
  const [soft, ...hard] = await Promise.all(
    v1 === undefined
      ? [[] as number[], sizesIn('memory.max'), sizesIn('memory.high')]
      : [
          sizesIn('memory.soft_limit_in_bytes'),
          sizesIn('memory.limit_in_bytes'),
          // A container does not see the folders above its own.
          sizesIn('memory.stat', /^hierarchical_memory_limit (\d+)$/m),
        ],
  );
  const limits = [...hard.flat(), soft!.includes(reportedBytes) ? 0 : reportedBytes];
  return Math.min(...limits.filter((bytes) => bytes > 0));
}

/**
 * V8's limit includes the young generation, which is much of a heap that a flag has made small.
 * Without a flag V8 takes half of the memory that it sees.
 */
export function usableHeap(realBytes: number, v8LimitBytes: number, flags: string): number {
  const mib = Number([...flags.matchAll(/--max[-_]old[-_]space[-_]size=(\d+)/g)].at(-1)?.[1]);
  return Math.min(
    v8LimitBytes,
    mib > 0 ? Math.min(mib * 1024 ** 2, 0.75 * realBytes) : realBytes / 2,
  );
}
