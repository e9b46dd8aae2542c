import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { largeOutputs } from '../../codec/bounded-output.ts';
import type { Timers } from '../../env/ports.ts';

const MIB = 1024 ** 2;
/** V8 lets dead buffers take up to about this much before it frees them. */
const GARBAGE_BYTES = 160 * MIB;
/** Near the limit, buffers may grow by so much before a quick collection, and before a full one. */
const YOUNG_BYTES = 12 * MIB;
const OLD_BYTES = 32 * MIB;
/** No process fills its memory faster. */
const BYTES_PER_MS = MIB;
const WAIT_MS = { least: 10, most: 1000 };

export type Collection = 'minor' | 'major';

/**
 * The result takes the bytes of all buffers at each look near the limit, and says what to collect.
 * Buffers are freed in the background, so a collection shows only at the next look.
 */
export function garbagePolicy(): (bufferBytes: number) => Collection | undefined {
  /** The least since the last collection of each kind. */
  const least = { minor: 0, major: 0 };
  return (bufferBytes) => {
    least.minor = Math.min(least.minor, bufferBytes);
    least.major = Math.min(least.major, bufferBytes);
    const isFull = bufferBytes - least.major > OLD_BYTES;
    if (!isFull && bufferBytes - least.minor <= YOUNG_BYTES) return undefined;
    least.minor = bufferBytes;
    if (isFull) least.major = bufferBytes;
    return isFull ? 'major' : 'minor';
  };
}

/**
 * Frees dead buffers early while the process is near its memory limit. V8 knows only the limit of
 * its heap. So a node that fits would be killed for its garbage, where it can spend CPU instead.
 */
export function guardAgainstGarbage(timers: Timers, limitBytes: number): void {
  const collectionFor = garbagePolicy();
  let gc: ((options: { type: Collection }) => void) | undefined;
  const collect = (type: Collection | undefined): void => {
    if (type === undefined) return;
    gc ??= exposedGc();
    gc({ type });
  };
  const room = (): number => limitBytes - GARBAGE_BYTES - process.memoryUsage.rss();
  const check = (): number => {
    const roomBytes = room();
    if (roomBytes < 0) collect(collectionFor(getHeapStatistics().external_memory));
    return roomBytes;
  };
  largeOutputs.add((when) => {
    if (when === 'after') check();
    // Buffers are freed in the background, which the second collection waits for.
    else if (room() < GARBAGE_BYTES) for (const type of ['major', 'minor'] as const) collect(type);
  });
  const look = (): void => {
    const roomBytes = check();
    const waitMs = Math.min(WAIT_MS.most, Math.max(WAIT_MS.least, roomBytes / BYTES_PER_MS));
    timers.after(Math.ceil(waitMs), look).unref();
  };
  look();
}

function exposedGc(): (options: { type: Collection }) => void {
  setFlagsFromString('--expose-gc');
  return runInNewContext('gc');
}
