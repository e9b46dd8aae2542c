import { openSync, writeSync } from 'node:fs';
import { isMainThread } from 'node:worker_threads';

/**
 * Is loaded into a node before its program (`--import`), so that it measures any version alike. A timer
 * that fires late shows a pause. Each gets a line: its end, its length, and the CPU time of the main
 * thread in it. Other work on the machine makes a pause longer, but hardly its CPU time.
 */
const EVERY_MS = 5;
const LEAST_MS = 10;

const file = new URL(import.meta.url).searchParams.get('file');
if (file !== null && isMainThread) {
  const out = openSync(file, 'a');
  const look = () => {
    const { user, system } = process.threadCpuUsage();
    return { atMs: Number(process.hrtime.bigint()) / 1e6, cpuMs: (user + system) / 1e3 };
  };
  let last = look();
  setInterval(() => {
    const next = look();
    const ms = next.atMs - last.atMs;
    if (ms >= LEAST_MS) writeSync(out, `${next.atMs} ${ms} ${next.cpuMs - last.cpuMs}\n`);
    last = next;
  }, EVERY_MS).unref();
}
