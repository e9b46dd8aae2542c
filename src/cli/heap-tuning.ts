import { getHeapSpaceStatistics, getHeapStatistics, setFlagsFromString } from 'node:v8';
import type { Timers } from '../env/ports.ts';

/** V8 frees young buffers after 64 MB. With less headroom it collects the whole heap first. */
const BUSY_HEADROOM_BYTES = 85e6;
const QUIET_HEADROOM_BYTES = 8e6;
const MAX_HEADROOM_BYTES = 500e6;
/** A larger heap takes too long to collect it often. */
const SMALL_HEAP_BYTES = 120e6;
const EVERY_MS = 1000;
/** A process is busy for this many looks after its buffers have grown by so much in one. */
const BUSY_LOOKS = 10;
const BUSY_BUFFER_BYTES = 3e6;
/** A process has no more before it moves records. */
const START_BUFFER_BYTES = 8e6;

/** By how much a heap with this many old bytes may grow before the next full collection. */
export function growthPercent(oldBytes: number, isBusy: boolean): number {
  const wanted = isBusy
    ? Math.max(3 * oldBytes, BUSY_HEADROOM_BYTES)
    : Math.max(3 * (oldBytes - SMALL_HEAP_BYTES), QUIET_HEADROOM_BYTES);
  return 5 * Math.ceil((20 * Math.min(wanted, MAX_HEADROOM_BYTES)) / oldBytes);
}

/** The result takes the bytes of all buffers at each look, and says whether the process is busy. */
export function loadWatch(): (bufferBytes: number) => boolean {
  let lastBytes = START_BUFFER_BYTES;
  let looksLeft = 0;
  return (bufferBytes) => {
    looksLeft = bufferBytes - lastBytes > BUSY_BUFFER_BYTES ? BUSY_LOOKS : looksLeft - 1;
    lastBytes = bufferBytes;
    return looksLeft > 0;
  };
}

/**
 * V8 counts the bytes of buffers as growth of its heap, and gigabytes of them pass through a small
 * heap here. By default it would collect all of it ten times a second. A quiet process, however,
 * would fill hundreds of megabytes with garbage.
 *
 * The flags first change after a second, when most starts are over. From then on V8 refuses the
 * compiled code that Node carries for its own modules.
 */
export function tuneHeap(timers: Timers): void {
  const isBusyNow = loadWatch();
  let current = '';
  const adjust = (): void => {
    if (current === '') setLastingFlags();
    const isBusy = isBusyNow(getHeapStatistics().external_memory);
    const percent = growthPercent(oldGenerationBytes(), isBusy);
    const flags = `--heap-growing-percent=${percent} --semi-space-growth-factor=${isBusy ? 2 : 1}`;
    if (flags !== current) setFlagsFromString(flags);
    current = flags;
    timers.after(EVERY_MS, adjust).unref();
  };
  timers.after(EVERY_MS, adjust).unref();
}

const oldGenerationBytes = (): number =>
  getHeapSpaceStatistics()
    .filter((space) => !space.space_name.startsWith('new_'))
    .reduce((sum, space) => sum + space.space_used_size, 0);

function setLastingFlags(): void {
  // With a small young generation V8 takes short-lived objects for lasting ones, and keeps to that.
  setFlagsFromString('--no-allocation-site-pretenuring');
  // Otherwise buffers have a fixed limit of their own. An older Node does not know both flags.
  if (Number.parseInt(process.versions.node, 10) < 26) return;
  setFlagsFromString('--external-memory-accounted-in-global-limit');
  setFlagsFromString('--external-memory-max-growing-factor=2');
}
