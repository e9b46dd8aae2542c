import { nextTurn } from './abortable.ts';
import type { Clock, Timers } from './ports.ts';

const SLICE_MS = 10;
/** The clock is read after so many steps, as most take less time than that does. */
const STEPS_PER_LOOK = 16;

/** Runs a generator to its end, and lets other work run about every 10 ms. */
export async function inSlices<Result>(
  steps: Generator<void, Result>,
  { clock, timers }: { readonly clock: Clock; readonly timers: Timers },
  signal?: AbortSignal,
): Promise<Result> {
  for (let count = 1, beganMs = clock.monotonicMs(); ; count++) {
    const step = steps.next();
    if (step.done) return step.value;
    if (count % STEPS_PER_LOOK > 0 || clock.monotonicMs() - beganMs < SLICE_MS) continue;
    await nextTurn(timers);
    signal?.throwIfAborted();
    beganMs = clock.monotonicMs();
  }
}
