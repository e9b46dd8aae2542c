import { PeriodicTask } from '../../env/periodic-task.ts';
import type { Timers } from '../../env/ports.ts';
import { FIXED_BYTES } from '../../model/fixed-costs.ts';
import { StateAccount } from '../../model/state-account.ts';
import type { StateBudget } from '../../model/state-budget.ts';
import { STATE_STEPS } from '../../model/state-steps.ts';
import type { StreamAccount } from '../../rpc/transport.ts';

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

/** Charges the open gRPC streams of clients to the node's budget. */
export function streamAccountOf(budget: StateBudget): StreamAccount {
  const account = new StateAccount(budget, 'streams', '');
  let heldBytes = 0;
  const add = (bytes: number): undefined => {
    heldBytes += bytes;
    account.charge(heldBytes);
  };
  return {
    limit: 'state.heap.bytes',
    open: (bytes) =>
      account.hasReached(STATE_STEPS.refuseClients)
        ? account.whyRefused('another stream', 'close workers, consumers or producers')
        : add(bytes),
    close: (bytes) => add(-bytes),
  };
}
