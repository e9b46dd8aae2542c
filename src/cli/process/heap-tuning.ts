import { constants, PerformanceObserver } from 'node:perf_hooks';
import { getHeapSpaceStatistics, getHeapStatistics, setFlagsFromString } from 'node:v8';
import { PeriodicTask } from '../../base/env/periodic-task.ts';
import type { Timers } from '../../base/env/ports.ts';

/** V8 frees young buffers after 64 MB. With less headroom it collects the whole heap first. */
const BUSY_HEADROOM_BYTES = 85e6;
const QUIET_HEADROOM_BYTES = 8e6;
const MAX_HEADROOM_BYTES = 500e6;
/** A larger heap takes too long to collect it often. */
const SMALL_HEAP_BYTES = 120e6;
const EVERY_MS = 1000;
/** A process is busy for so many looks after its buffers or old objects grew by so much in one. */
const BUSY_LOOKS = 10;
const BUSY_GROWTH_BYTES = 3e6;
/** A process has no more before it moves records. */
const START_BUFFER_BYTES = 8e6;
/** A full collection that follows the last within this many looks comes too soon. */
const SOON_LOOKS = 2;
/** With fewer collections between two looks, a larger young generation saves next to no CPU. */
const MANY_YOUNG_COLLECTIONS = 8;
/** The young generation stops growing at this share of the heap's limit. */
const YOUNG_SHARE = 1 / 16;

/** The heap now, and its collections since the last look. */
export interface HeapLook {
  readonly oldBytes: number;
  readonly youngBytes: number;
  readonly bufferBytes: number;
  readonly youngCollections: number;
  readonly fullCollections: number;
}

/** V8 reads these at its next collection. */
export interface HeapGrowth {
  /** By how much the old generation may grow from one full collection to the next. */
  readonly oldPercent: number;
  /** The growth factor for the buffers that outlive a full collection. */
  readonly bufferFactor: number;
  readonly youngFactor: number;
}

/**
 * The result takes each look, and gives a heap more headroom only while it is collected often.
 *
 * It also keeps the heap within `limitBytes`, as V8 does with a limit that it knows: a full
 * collection comes halfway there at the latest.
 */
export function heapPolicy(): (look: HeapLook, limitBytes?: number) => HeapGrowth {
  let lastBufferBytes = START_BUFFER_BYTES;
  let lastOldBytes = Number.POSITIVE_INFINITY;
  let busyLooksLeft = 0;
  let soonLooksLeft = 0;
  return (look, limitBytes = Infinity) => {
    const { oldBytes, youngBytes, bufferBytes, youngCollections, fullCollections } = look;
    // Many small calls move few bytes, but their streams outlive the young generation.
    const growth = Math.max(bufferBytes - lastBufferBytes, oldBytes - lastOldBytes);
    [lastBufferBytes, lastOldBytes] = [bufferBytes, oldBytes];
    busyLooksLeft = growth > BUSY_GROWTH_BYTES ? BUSY_LOOKS : busyLooksLeft - 1;
    soonLooksLeft = fullCollections > 0 ? SOON_LOOKS : soonLooksLeft - 1;
    const isBusy = busyLooksLeft > 0;
    const needsHeadroom = isBusy && soonLooksLeft > 0;
    const wanted = Math.max(
      3 * (needsHeadroom ? oldBytes : oldBytes - SMALL_HEAP_BYTES),
      isBusy ? BUSY_HEADROOM_BYTES : QUIET_HEADROOM_BYTES,
    );
    const allowed = Math.max(QUIET_HEADROOM_BYTES, (limitBytes - oldBytes) / 2);
    const mayGrowYoung = youngBytes < YOUNG_SHARE * limitBytes;
    return {
      oldPercent: 5 * Math.ceil((20 * Math.min(wanted, allowed, MAX_HEADROOM_BYTES)) / oldBytes),
      bufferFactor: needsHeadroom ? 2 : 1.1,
      youngFactor: mayGrowYoung && youngCollections >= MANY_YOUNG_COLLECTIONS ? 2 : 1,
    };
  };
}

/**
 * V8 counts the bytes of buffers as growth of its heap, and gigabytes of them pass through a small
 * heap here. By default it would collect all of it ten times a second. A process with less load,
 * however, would fill hundreds of megabytes with garbage.
 *
 * The flags first change after a second, when most starts are over. From then on V8 refuses the
 * compiled code that Node carries for its own modules.
 *
 * @param limitBytes gives a limit of the heap that V8 does not know, or `Infinity`
 */
export function tuneHeap(timers: Timers, limitBytes = (): number => Infinity): void {
  const [look, growthAfter] = [watchHeap(), heapPolicy()];
  let current = '';
  const adjust = (): void => {
    const flags = flagsOf(growthAfter(look(), limitBytes()));
    if (flags !== current) setFlagsFromString(flags);
    current = flags;
  };
  new PeriodicTask(
    { timers },
    { name: 'tune the heap', intervalMs: EVERY_MS, run: adjust },
  ).start();
}

export function watchHeap(): () => HeapLook {
  let [youngCollections, fullCollections] = [0, 0];
  new PerformanceObserver((list) => {
    for (const entry of list.getEntries()) {
      const { kind } = (entry as unknown as { detail: { kind: number } }).detail;
      if (kind === constants.NODE_PERFORMANCE_GC_MINOR) youngCollections++;
      if (kind === constants.NODE_PERFORMANCE_GC_MAJOR) fullCollections++;
    }
  }).observe({ type: 'gc' });
  return () => {
    let [oldBytes, youngBytes] = [0, 0];
    for (const space of getHeapSpaceStatistics()) {
      if (space.space_name === 'new_space') youngBytes = space.space_size;
      else if (!space.space_name.startsWith('new_')) oldBytes += space.space_used_size;
    }
    const bufferBytes = getHeapStatistics().external_memory;
    const look = { oldBytes, youngBytes, bufferBytes, youngCollections, fullCollections };
    [youngCollections, fullCollections] = [0, 0];
    return look;
  };
}

export function flagsOf({ oldPercent, bufferFactor, youngFactor }: HeapGrowth): string {
  return [
    `--heap-growing-percent=${oldPercent}`,
    `--semi-space-growth-factor=${youngFactor}`,
    // With a small young generation V8 takes short-lived objects for lasting ones, and keeps to that.
    '--no-allocation-site-pretenuring',
    // Otherwise buffers have a fixed limit of their own.
    '--external-memory-accounted-in-global-limit',
    `--external-memory-max-growing-factor=${bufferFactor}`,
  ].join(' ');
}
