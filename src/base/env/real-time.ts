import { performance } from 'node:perf_hooks';
import { scheduler } from 'node:timers/promises';

/** Node's timers and its monotonic clock. */
export interface RealTime {
  setTimeout(fn: () => void, ms: number): NodeJS.Timeout;
  clearTimeout(timer: NodeJS.Timeout): void;
  setInterval(fn: () => void, ms: number): NodeJS.Timeout;
  clearInterval(timer: NodeJS.Timeout): void;
  setImmediate(fn: () => void): void;
  queueMicrotask(fn: () => void): void;
  nextTick(fn: () => void): void;
  monotonicMs(): number;
}

/** Global, because a test may load Varve again after it has imported `varve/testing`. */
const GIVEN = Symbol.for('varve.real-time');

/**
 * The timers as they were when Varve was loaded, or those that `varve/testing` has given. Sockets
 * run in real time, so the timeouts and heartbeats on them must, too.
 */
export const realTime: RealTime = { ...(Reflect.get(globalThis, GIVEN) ?? globalTime()) };

export function giveRealTime(time: RealTime): void {
  Reflect.set(globalThis, GIVEN, time);
  Object.assign(realTime, time);
}

/** Bound, because Deno refuses any other `this`. */
export function globalTime(): RealTime {
  return {
    setTimeout: setTimeout.bind(globalThis),
    clearTimeout: clearTimeout.bind(globalThis),
    setInterval: setInterval.bind(globalThis),
    clearInterval: clearInterval.bind(globalThis),
    setImmediate: setImmediate.bind(globalThis),
    queueMicrotask: queueMicrotask.bind(globalThis),
    nextTick: process.nextTick.bind(process),
    monotonicMs: performance.now.bind(performance),
  };
}

/**
 * A timer is fake if the event loop has turned in so many different milliseconds without it. A pause
 * of the process counts as one, as even an overdue timer may take another millisecond after it.
 */
const PROBED_MS = 100;

/**
 * Whether the global timers fire while the event loop goes on. Their identity would not tell, as
 * tracing libraries wrap them. If they do, they replace fakes that were there when Varve was loaded.
 */
export async function doTimersRun(): Promise<boolean> {
  const global = globalTime();
  const [isGlobalReal, isOwnReal] = await Promise.all([fires(global), fires(realTime)]);
  if (isGlobalReal && !isOwnReal) Object.assign(realTime, global);
  return isGlobalReal;
}

async function fires(time: RealTime): Promise<boolean> {
  let pending = 2;
  time.setImmediate(() => pending--);
  time.setTimeout(() => pending--, 0);
  // Fake timers leave this clock alone.
  for (
    const seen = new Set<number>();
    pending > 0 && seen.size < PROBED_MS;
    await scheduler.yield()
  )
    seen.add(Math.floor(1_000 * process.uptime()));
  return pending === 0;
}
