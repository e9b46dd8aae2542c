import { expect } from 'vitest';
import { until } from './cluster-processes.ts';

/** Starts a node that must not serve. Some refusals end it, and after others it waits. */
export async function expectRefusal(node, advice) {
  let isOver = false;
  const outcome = Promise.allSettled([node.start()]).finally(() => {
    isOver = true;
  });
  await until('it says why', () => isOver || advice.test(node.log)).catch(() => {});
  await node.kill();
  expect(node.log).toMatch(advice);
  expect(await outcome).toMatchObject([{ status: 'rejected' }]);
}
