import type { Timer, Timers } from '../base/env/ports.ts';

/** More calls in one turn would hold up the event loop of a node that drives many members. */
const MAX_CALLS_OF_TIMER = 512;

/** By interval and by whether it keeps the process alive, the timer that takes further calls. */
const newest = new WeakMap<Timers, Map<string, SharedTimer>>();

/**
 * Calls `tick` every `ms`, until the result is called. The first call may come sooner, as callers
 * with the same interval share a timer. Waking the process costs far more than a tick does, and
 * what the ticks send leaves in one write.
 */
export function every(
  timers: Timers,
  ms: number,
  tick: () => void,
  { keepsProcess = false }: { readonly keepsProcess?: boolean } = {},
): () => void {
  const byKind = newest.get(timers) ?? new Map<string, SharedTimer>();
  newest.set(timers, byKind);
  const kind = `${ms} ${keepsProcess}`;
  const known = byKind.get(kind);
  const shared = known?.hasCapacity ? known : new SharedTimer(timers, ms, keepsProcess);
  byKind.set(kind, shared);
  const entry = { tick };
  shared.entries.add(entry);
  return () => {
    if (!shared.entries.delete(entry) || shared.entries.size > 0) return;
    shared.cancel();
    if (byKind.get(kind) === shared) byKind.delete(kind);
  };
}

class SharedTimer {
  readonly entries = new Set<{ tick(): void }>();
  #timer: Timer | undefined;

  constructor(timers: Timers, ms: number, keepsProcess: boolean) {
    const wait = (): void => {
      this.#timer = timers.after(ms, () => {
        wait();
        // A tick may add and remove entries.
        for (const entry of [...this.entries]) if (this.entries.has(entry)) entry.tick();
      });
      if (!keepsProcess) this.#timer.unref();
    };
    wait();
  }

  get hasCapacity(): boolean {
    return this.entries.size < MAX_CALLS_OF_TIMER;
  }

  cancel(): void {
    this.#timer?.cancel();
  }
}
