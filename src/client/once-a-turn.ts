import type { Timers } from '../base/env/ports.ts';

/** Returns a function that schedules `work` for the end of this turn of the event loop, once. */
export function onceATurn(timers: Timers, work: () => void): () => void {
  let isDue = false;
  const run = (): void => {
    isDue = false;
    work();
  };
  return () => {
    if (!isDue) timers.nextTurn(run);
    isDue = true;
  };
}
