import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { garbageWatchers } from '../../base/codec/garbage.ts';
import type { Timers } from '../../base/env/ports.ts';

const MIB = 1024 ** 2;
/**
 * So near its limit, a process is guarded. V8 lets dead buffers take about 160 MiB. What malloc has
 * once given to buffers it mostly keeps, so the heap needs room of its own to grow after that.
 */
const NEAR_BYTES = 256 * MIB;
/** Buffers may then grow by so much before a quick collection, and before a full one. */
const YOUNG_BYTES = 12 * MIB;
const OLD_BYTES = 32 * MIB;
/** No process fills its memory faster. */
const BYTES_PER_MS = MIB;
const WAIT_MS = { least: 10, most: 1000 };

type Collection = 'minor' | 'major';

/**
 * The result collects if the buffers, with those that are to come, have grown too much since they
 * were least. A full collection follows only if a quick one has not helped.
 */
export function garbagePolicy(
  bufferBytes: () => number,
  collect: (type: Collection) => void,
): (comingBytes: number) => void {
  const least = { minor: 0, major: 0 };
  const keepWithin = (type: Collection, growthBytes: number): void => {
    const bytes = bufferBytes();
    least[type] = Math.min(least[type], bytes);
    if (bytes - least[type] <= growthBytes) return;
    collect(type);
    least[type] = bufferBytes();
  };
  return (comingBytes) => {
    keepWithin('minor', YOUNG_BYTES - comingBytes);
    keepWithin('major', OLD_BYTES - comingBytes);
  };
}

/**
 * Frees dead buffers early while the process is near its memory limit. V8 knows only the limit of
 * its heap. So a node that fits would be killed for its garbage, where it can spend CPU instead.
 */
export function guardAgainstGarbage(timers: Timers, limitBytes: number): void {
  let gc: ((options: { type: Collection }) => void) | undefined;
  const collect = (type: Collection): void => {
    gc ??= exposedGc();
    gc({ type });
  };
  const collectIfGrown = garbagePolicy(() => getHeapStatistics().external_memory, collect);
  let roomBytes = 0;
  const check = (comingBytes: number): void => {
    if (roomBytes < comingBytes) collectIfGrown(comingBytes);
  };
  garbageWatchers.add(check);
  const look = (): void => {
    roomBytes = limitBytes - NEAR_BYTES - process.memoryUsage.rss();
    check(0);
    const waitMs = Math.min(WAIT_MS.most, Math.max(WAIT_MS.least, roomBytes / BYTES_PER_MS));
    timers.after(Math.ceil(waitMs), look).unref();
  };
  look();
}

function exposedGc(): (options: { type: Collection }) => void {
  // Otherwise another thread frees the buffers, and on a busy machine it falls far behind.
  setFlagsFromString('--expose-gc --no-concurrent-array-buffer-sweeping');
  return runInNewContext('gc');
}
