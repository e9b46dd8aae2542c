import type { Clock, Timers } from '../../base/env/ports.ts';
import { Interrupted, type InterruptSignal, interruptSignals } from '../exit-code.ts';

/** How often to check that the parent process is alive. */
const POLL_MS = 250;

/** The part of `process` that delivers signals. */
export interface SignalSource {
  on(signal: InterruptSignal, listener: (signal: InterruptSignal) => void): unknown;
}

/**
 * A signal that comes again so soon is the same one: under `npm start` a Ctrl-C reaches us from the
 * terminal and, a moment later, from npm, which passes it on.
 */
const SAME_MS = 250;

/**
 * The first SIGINT or SIGTERM requests a graceful shutdown: the returned signal aborts with
 * `Interrupted`. A later SIGINT does not wait for that, and calls `endNow` with the exit code.
 */
export function watchInterrupts(
  source: SignalSource,
  clock: Clock,
  endNow: (exitCode: number) => void,
): AbortSignal {
  const controller = new AbortController();
  let firstMs = 0;
  const hear = (name: InterruptSignal): void => {
    const nowMs = clock.monotonicMs();
    const interrupted = new Interrupted(name);
    if (!controller.signal.aborted) {
      firstMs = nowMs;
      controller.abort(interrupted);
    } else if (name === 'SIGINT' && nowMs - firstMs >= SAME_MS) {
      endNow(interrupted.exitCode);
    }
  };
  for (const name of Object.keys(interruptSignals) as InterruptSignal[]) source.on(name, hear);
  return controller.signal;
}

/**
 * Calls `onGone` once when the parent process changes, which means that it has ended. npm passes a
 * SIGTERM to the shell between it and this process, and that shell exits without passing it on.
 */
export function watchParent(parentId: () => number, timers: Timers, onGone: () => void): void {
  const first = parentId();
  const poll = (): void => {
    if (parentId() === first) timers.after(POLL_MS, poll).unref();
    else onGone();
  };
  poll();
}

/**
 * Handles SIGHUP: reloads files, or ends the command if the terminal is gone.
 *
 * @param hasTerminal whether any standard stream is a terminal now
 */
export function watchHangups(
  source: { on(signal: 'SIGHUP', listener: () => void): unknown },
  hasTerminal: () => boolean,
  { reload, end }: { reload(): void; end(): void },
): void {
  const hadTerminal = hasTerminal();
  source.on('SIGHUP', () => {
    if (hadTerminal && !hasTerminal()) end();
    else reload();
  });
}
