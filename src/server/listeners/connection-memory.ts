import { PeriodicTask } from '../../env/periodic-task.ts';
import type { Timers } from '../../env/ports.ts';
import { FIXED_BYTES } from '../../model/fixed-costs.ts';
import type { StateBudget } from '../../model/state-budget.ts';

const EVERY_MS = 5_000;

/** Charges the open connections to the node's budget, so that other state leaves room for them. */
export function chargeConnections(
  { heap }: StateBudget,
  count: () => number,
  timers: Timers,
  signal: AbortSignal,
): void {
  const holder = { kind: 'connections', name: '' };
  const run = (): void => heap.charge(holder, count() * FIXED_BYTES.connection);
  run();
  new PeriodicTask(
    { timers },
    { name: 'count connections', intervalMs: EVERY_MS, run, signal },
  ).start();
}
