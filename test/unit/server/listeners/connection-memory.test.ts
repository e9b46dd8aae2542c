import { expect, test } from 'vitest';
import { StateBudget } from '../../../../src/model/state-budget.ts';
import { chargeConnections } from '../../../../src/server/listeners/connection-memory.ts';
import { clientWorld } from '../../../support/client-world.ts';

test('the charge follows the connections until the node stops', async () => {
  const { env, pass } = await clientWorld();
  const budget = new StateBudget({ heapBytes: 1e9, offHeapBytes: 1e9 }, () => {});
  const stopping = new AbortController();
  let count = 1;
  chargeConnections(budget, () => count, env.timers, stopping.signal);
  count = 100;
  await pass(6_000);
  stopping.abort();
  count = 0;
  await pass(6_000);
  expect(budget.heap.heldBytes('connections')).toBe(700_000);
});
