import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';

const WATCH_MS = 200;

/** Resident memory of a process that runs. Throws if it does not. */
export function residentBytes(pid: number): number {
  const status = `/proc/${pid}/status`;
  const text = existsSync(status)
    ? /^VmRSS:\s+(\d+) kB$/m.exec(readFileSync(status, 'utf8'))?.[1]
    : spawnSync('ps', ['-o', 'rss=', '-p', `${pid}`], { encoding: 'utf8' }).stdout;
  const kib = Number(text?.trim() || Number.NaN);
  if (!(kib > 0)) throw new Error(`no memory is told of process ${pid}; it may have ended`);
  return kib * 1024;
}

export interface ResidentWatch extends Disposable {
  /** Set it to 0 to begin anew. */
  mostBytes: number;
}

/** Follows the most resident memory that any one of the processes has, until it is disposed. */
export function watchResident(pids: readonly number[]): ResidentWatch {
  const running = new Set(pids);
  const mostBytes = Math.max(...pids.map(residentBytes));
  const timer = setInterval(() => {
    for (const pid of running) {
      try {
        watch.mostBytes = Math.max(watch.mostBytes, residentBytes(pid));
      } catch {
        running.delete(pid);
      }
    }
  }, WATCH_MS);
  const watch = { mostBytes, [Symbol.dispose]: () => clearInterval(timer) };
  return watch;
}
