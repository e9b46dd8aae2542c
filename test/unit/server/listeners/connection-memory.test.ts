import { expect, test } from 'vitest';
import { StateBudget } from '../../../../src/base/model/state-budget.ts';
import { MessageIntake } from '../../../../src/base/rpc/grpc/message-intake.ts';
import {
  chargeConnections,
  streamAccountsOf,
} from '../../../../src/server/listeners/connection-memory.ts';
import { clientWorld } from '../../../support/client-world.ts';

test('the charge follows the connections until the node stops', async () => {
  const { env, pass } = await clientWorld();
  const budget = new StateBudget({ heapBytes: 1e9, offHeapBytes: 1e9, tlsBytes: 1e9 }, () => {});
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

test('idle streams take none of the memory of requests, and lock no writer out when they fill the node', () => {
  const budget = new StateBudget(
    { heapBytes: 40 * 1024 ** 2, offHeapBytes: 1e9, tlsBytes: 1e9 },
    () => {},
  );
  const accountOf = streamAccountsOf(budget);
  const streams = accountOf('/varve.v1.QueueService/Work');
  const memory = { tryHold: () => false, give() {} };
  const refusals = [];
  const intakes = Array.from({ length: 2_049 }, () => {
    const intake = new MessageIntake({ memory }, (...refusal) => refusals.push(refusal.slice(1)));
    intake.open(streams);
    return intake;
  });
  expect(refusals).toEqual([[expect.stringContaining('another stream'), 'state.heap.bytes']]);
  const others = { kind: 'jobs', name: '' };
  budget.heap.charge(others, budget.heap.limitBytes);
  const producers = accountOf('/varve.v1.LogService/Produce');
  expect(producers.open(16_384)).toBeUndefined();
  producers.close(16_384);
  budget.heap.release(others);
  for (const intake of [...intakes, ...intakes]) intake.close();
  expect(budget.heap.heldBytes()).toBe(0);
});
