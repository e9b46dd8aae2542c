import { Socket } from 'node:net';
import { performance } from 'node:perf_hooks';
import { scheduler } from 'node:timers/promises';
import { runInThisContext } from 'node:vm';
import { globalTime, type RealTime, realTime } from '../base/env/real-time.ts';

/**
 * Sinon's fakes, which vitest and jest use, have a `clock`. Jest's legacy fakes are mock functions,
 * and those of node:test are bound private methods. Wrappers of tracing libraries are none of
 * these.
 */
const isFake = (fn: { readonly name: string }): boolean =>
  'clock' in fn || '_isMockFunction' in fn || fn.name.startsWith('bound #');

/** Whether a test has replaced some of the global timers. */
export const areTimersFake = (): boolean =>
  [setTimeout, setInterval, setImmediate, queueMicrotask, process.nextTick].some(isFake);

/** Bound functions and proxies print as native code, too, but without a name. */
export const isDateFake = (): boolean =>
  !/^function now\(\) \{\s*\[native code\]/.test(`${Date.now}`);

/**
 * Node's own streams call `process.nextTick`, so no socket works while that is fake. Jest fakes it
 * only on its copy of `process`, which does no harm.
 */
export function checkNextTick(): void {
  if (!('clock' in process.nextTick && 'clock' in realProcess().nextTick)) return;
  throw new Error(
    "fake timers have replaced process.nextTick, without which Node's sockets do not work: take 'nextTick' out of `toFake`",
  );
}

const realProcess = (): NodeJS.Process => runInThisContext('process');

/** A fake hides the method of the prototype. Bun has none there. */
const monotonicMs: () => number = (Object.getPrototypeOf(performance).now ?? performance.now).bind(
  performance,
);

/**
 * Time that passes whatever a test does to the global timers. Fake timers that come later replace
 * the globals, and not these.
 */
export const timePastFakes = (): RealTime =>
  areTimersFake() ? behindFakes() : { ...globalTime(), monotonicMs };

/**
 * Node's HTTP/2 takes its timers from `node:timers` when it is first loaded, and would keep fakes
 * for ever. This loads it with those of `realTime`.
 */
export function loadHttp2PastFakes(): void {
  if (!areTimersFake()) {
    process.getBuiltinModule('node:http2');
    return;
  }
  const timers = process.getBuiltinModule('node:timers');
  const { setTimeout, clearTimeout, setInterval, clearInterval, setImmediate } = realTime;
  const real = { setTimeout, clearTimeout, setInterval, clearInterval, setImmediate };
  const fakes = Object.fromEntries(
    Object.keys(real).map((name) => [name, Reflect.get(timers, name)]),
  );
  Object.assign(timers, real);
  try {
    process.getBuiltinModule('node:http2');
  } finally {
    Object.assign(timers, fakes);
  }
}

type Callback = (...args: unknown[]) => void;

type TimeoutClass = new (
  fn: Callback,
  ms: number,
  args: unknown[],
  repeats: boolean,
  keepsProcess: boolean,
) => NodeJS.Timeout;

/** Builds the timers from parts of Node that no fake replaces. Fakes patch `node:timers`, too. */
function behindFakes(): RealTime {
  const Timeout = timeoutClass();
  const outer = realProcess();
  const start =
    (repeats: boolean) =>
    (fn: Callback, ms: number, ...args: unknown[]) =>
      new Timeout(fn, ms, args, repeats, true).refresh();
  const clear = (timer: NodeJS.Timeout | undefined): void => void timer?.close();
  return {
    setTimeout: start(false),
    setInterval: start(true),
    clearTimeout: clear,
    clearInterval: clear,
    monotonicMs,
    setImmediate: (fn: Callback, ...args: unknown[]) =>
      void scheduler.yield().then(() => fn(...args)),
    queueMicrotask: (fn) => void Promise.resolve().then(fn),
    nextTick: (...args) => outer.nextTick(...args),
  };
}

/** Node does not export the class of its timers, but a socket with a timeout holds one. */
function timeoutClass(): TimeoutClass {
  const socket = new Socket().setTimeout(1);
  const fields = Object.getOwnPropertySymbols(socket).map((key) => Reflect.get(socket, key));
  const timer = fields.find((field) => typeof field?.refresh === 'function');
  socket.setTimeout(0);
  if (timer !== undefined) return timer.constructor;
  throw new Error('Varve needs the real timers: import it before the test installs fake timers');
}
