import { PeriodicTask } from '../../base/env/periodic-task.ts';
import type { Timers } from '../../base/env/ports.ts';
import { FIXED_BYTES } from '../../base/model/fixed-costs.ts';
import { StateAccount } from '../../base/model/state-account.ts';
import type { StateBudget } from '../../base/model/state-budget.ts';
import { STATE_STEPS } from '../../base/model/state-steps.ts';
import { keyMethods } from '../../base/rpc/api/key-service.ts';
import { produceMethod } from '../../base/rpc/api/log-service.ts';
import type { StreamAccount } from '../../base/rpc/transport.ts';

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

const REMEDY = 'close workers, consumers or producers';
const WRITES: ReadonlySet<string> = new Set([produceMethod.path, keyMethods.append.path]);

/**
 * Charges the open gRPC streams of clients to the node's budget. Those of writers are a kind of
 * their own, so idle workers and readers cannot lock them out.
 */
export function streamAccountsOf(budget: StateBudget): (path: string) => StreamAccount {
  const writers = accountOf(budget, 'write-streams');
  const others = accountOf(budget, 'streams');
  return (path) => (WRITES.has(path) ? writers : others);
}

function accountOf(budget: StateBudget, kind: string): StreamAccount {
  const account = new StateAccount(budget, kind, '');
  // Streams come with requests, so they must fit beside full buffers.
  const mostBytes = Math.max(STATE_STEPS.refuseClients.minBytes, budget.heap.limitBytes / 3);
  let heldBytes = 0;
  const add = (bytes: number): undefined => {
    heldBytes += bytes;
    account.charge(heldBytes);
  };
  return {
    limit: 'state.heap.bytes',
    open(bytes) {
      if (heldBytes + bytes > mostBytes)
        return `the node has no memory for another stream, as those of its kind take their share of state.heap.bytes; ${REMEDY}, or give the node more memory`;
      return account.hasReached(STATE_STEPS.refuseClients)
        ? account.whyRefused('another stream', REMEDY)
        : add(bytes);
    },
    close: (bytes) => add(-bytes),
  };
}
