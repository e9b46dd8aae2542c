import { expect, test, vi } from 'vitest';
import { shareCapacity } from '../../../../src/client/queue/share-capacity.ts';
import { queueWorld, upTo } from '../../../support/queue-world.ts';

const source = (backlog: number, lastServed = 0, isSlow = false) => ({
  backlog,
  lastServed,
  isSlow,
  hasReturnedJob: false,
});

test.each([
  ['without a backlog any broker may fill it', [source(0), source(0)], 4, [4, 4]],
  ['the last slot goes by turns', [source(1, 2), source(1, 1), source(0)], 1, [0, 1, 0]],
  ['equals share it', [source(1, 2), source(1, 1)], 5, [2, 3]],
  ['a missed turn takes all', [source(1, 2), { ...source(1), hasReturnedJob: true }], 5, [0, 5]],
  ['a higher priority takes all', [source(1), source(2, 9)], 5, [0, 5]],
  ['a slow broker holds up no other', [source(2, 0, true), source(1)], 5, [5, 5]],
])('the room of a worker: %s', (_, sources, room, shares) => {
  expect(shareCapacity(sources, room)).toEqual(shares);
});

test('a worker takes from three brokers in turn, and goes on when one hangs', async () => {
  const { work, send, pass, sleep, cluster } = await queueWorld({}, { nodes: 3, partitions: 3 });
  for (const partition of upTo(3)) await send(Array(50).fill(partition), { partition });
  const { seen } = work(() => sleep(400), { concurrency: 1 });
  await pass(12_300);
  for (const own of Map.groupBy(seen, String).values()) expect(own.length).toBeLessThan(12);
  cluster.servers.node(3).machine.pause();
  await pass(4_000);
  expect(seen.length).toBeGreaterThan(38);
});

test('a busy worker takes jobs from a broker that becomes a leader', async () => {
  const { work, send, pass, sleep, cluster } = await queueWorld({}, { nodes: 2, partitions: 2 });
  await cluster.move('t', 1, 1);
  for (const partition of upTo(2)) await send(Array(50).fill(partition), { partition });
  const { seen } = work(() => sleep(1_500), { concurrency: 1 });
  await pass(3_200);
  await cluster.move('t', 1, 2);
  await pass(30_000);
  expect(new Set(seen.slice(-6))).toEqual(new Set(['0#1', '1#1']));
});

test('300 idle queues cost a client one call a second', async () => {
  const { client, admin, run, pass, send, env } = await queueWorld();
  const names = upTo(300).map((n) => `q${n}`);
  await run(Promise.all(names.map((name) => admin.createQueue(name, { topics: ['t'] }))));
  let done = 0;
  for (const name of names) void client.queue(name).run(() => done++);
  await pass(5_000);
  const after = vi.spyOn(env.timers, 'after');
  await pass(60_000);
  expect(after.mock.calls.length).toBeLessThan(4 * 300);
  await send([0]);
  await pass(100);
  expect(done).toBe(300);
});
