import type { Timer, Timers } from '../../env/ports.ts';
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
  let timer: Timer;
  const charge = (): void => {
    heap.charge(holder, count() * FIXED_BYTES.connection);
    timer = timers.after(EVERY_MS, charge);
    timer.unref();
  };
  charge();
  signal.addEventListener('abort', () => timer.cancel(), { once: true });
}
