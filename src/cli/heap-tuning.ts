import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8';
import type { Timers } from '../env/ports.ts';

/** V8 frees young buffers after 64 MB. With less headroom it collects the whole heap first. */
const MIN_HEADROOM_BYTES = 85e6;
const MAX_HEADROOM_BYTES = 500e6;
const EVERY_MS = 1000;

/** By how much a heap with this many old bytes may grow before the next full collection. */
export function growthPercent(oldBytes: number): number {
  const headroom = Math.min(Math.max(3 * oldBytes, MIN_HEADROOM_BYTES), MAX_HEADROOM_BYTES);
  return 10 * Math.ceil((10 * headroom) / oldBytes);
}

/**
 * V8 counts the bytes of buffers as growth of its heap, and gigabytes of them pass through a small
 * heap here. By default it would collect all of it ten times a second.
 *
 * The flags first change after a second, when most starts are over. From then on V8 refuses the
 * compiled code that Node carries for its own modules.
 */
export function tuneHeap(timers: Timers): void {
  let current: number | undefined;
  const adjust = (): void => {
    if (current === undefined) countBuffersWithHeap();
    const percent = growthPercent(oldGenerationBytes());
    if (percent !== current) setFlagsFromString(`--heap-growing-percent=${percent}`);
    current = percent;
    timers.after(EVERY_MS, adjust).unref();
  };
  timers.after(EVERY_MS, adjust).unref();
}

const oldGenerationBytes = (): number =>
  getHeapSpaceStatistics()
    .filter((space) => !space.space_name.startsWith('new_'))
    .reduce((sum, space) => sum + space.space_used_size, 0);

/** Otherwise buffers have a fixed limit of their own. An older Node does not know both flags. */
function countBuffersWithHeap(): void {
  if (Number.parseInt(process.versions.node, 10) < 26) return;
  setFlagsFromString('--external-memory-accounted-in-global-limit');
  setFlagsFromString('--external-memory-max-growing-factor=2');
}
