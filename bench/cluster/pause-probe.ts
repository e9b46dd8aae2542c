import { existsSync, openSync, readSync, write } from 'node:fs';
import { isMainThread } from 'node:worker_threads';

/**
 * Is loaded into a node before its program (`--import`), so that it measures any version alike. A
 * timer that fires late shows a pause. Each gets a line: its end, its length, the CPU time of the
 * main thread in it, and how long that thread was ready to run and had no core.
 */
const EVERY_MS = 5;
const LEAST_MS = 10;
/** Linux only. Its second number is the time that the thread has waited for a core, in ns. */
const SCHEDSTAT = '/proc/thread-self/schedstat';

function queuedMsReader(): () => number {
  if (!existsSync(SCHEDSTAT)) return () => 0;
  const [stats, bytes] = [openSync(SCHEDSTAT, 'r'), Buffer.alloc(128)];
  return () => {
    const length = readSync(stats, bytes, { position: 0 });
    return Number(bytes.toString('latin1', 0, length).split(' ')[1]) / 1e6;
  };
}

const file = new URL(import.meta.url).searchParams.get('file');
if (file !== null && isMainThread) {
  const out = openSync(file, 'a');
  const queuedMs = queuedMsReader();
  const look = () => {
    const { user, system } = process.threadCpuUsage();
    const atMs = Number(process.hrtime.bigint()) / 1e6;
    return { atMs, cpuMs: (user + system) / 1e3, queuedMs: queuedMs() };
  };
  let last = look();
  setInterval(() => {
    const next = look();
    const ms = next.atMs - last.atMs;
    if (ms >= LEAST_MS) {
      const line = [next.atMs, ms, next.cpuMs - last.cpuMs, next.queuedMs - last.queuedMs];
      // A synchronous write would be a pause of its own while the disk is busy.
      write(out, `${line.join(' ')}\n`, () => {});
    }
    last = next;
  }, EVERY_MS).unref();
}
