import { expect, test, vi } from 'vitest';
import { queueWorld } from '../../../support/queue-world.ts';

const only = (...kind: string[]) => ({ filter: { headers: { kind } } });

async function world(spec = {}, options = {}) {
  const all = await queueWorld(spec, options);
  const declare = (next) => all.run(all.admin.createQueue('q', { topics: ['t'], ...next }));
  return { ...all, declare, sendKind: (kind) => all.send([kind], { headers: { kind } }) };
}

test('an old instance that restarts during a deploy drops no job of the new version', async () => {
  const { declare, sendKind, work, pass, warnings } = await world(only('charge'));
  await declare(only('charge', 'refund'));
  await sendKind('refund');
  expect(warnings()).toEqual([]);
  await declare(only('charge'));
  const { seen } = work();
  await pass(500);
  expect(seen).toEqual(['refund#1']);
  expect(warnings()).toEqual([expect.stringContaining('`force: true`')]);
  expect(await declare({ ...only('charge'), force: true })).toMatchObject(only('charge'));
});

test('a rollback gets its own jobs back, and keeps those of the newer version', async () => {
  const { declare } = await world(only('charge', 'void'));
  await declare(only('charge', 'refund'));
  expect(await declare(only('void', 'charge'))).toMatchObject(only('charge', 'refund', 'void'));
  expect(await declare(only('charge', 'refund'))).toMatchObject(only('charge', 'refund'));
});

test('a newer filter narrows the queue, and warns only if jobs wait', async () => {
  const { declare, sendKind, pass, warnings } = await world();
  await pass(1_000);
  await declare(only('charge', 'refund'));
  expect(warnings()).toEqual([]);
  await sendKind('refund');
  expect(await declare(only('charge'))).toMatchObject(only('charge'));
  expect(warnings()).toEqual([expect.stringContaining('waiting jobs that it leaves out')]);
});

test('a declaration that removes limits or key order names each of them', async () => {
  const { declare, warnings } = await world({ rate: { jobs: 1 }, concurrency: 1, order: 'key' });
  await declare({});
  await declare({});
  expect(warnings().map((text) => /`(\w+)`/.exec(text)[1])).toEqual([
    'rate',
    'concurrency',
    'order',
  ]);
});

test('a declaration returns only when all leaders know its filter', async () => {
  const { admin, cluster, pass, run } = await world(only('charge'), { nodes: 3, partitions: 3 });
  const { service } = cluster.servers.node(2).server.broker.services.queues;
  const caughtUp = Promise.withResolvers();
  vi.spyOn(service, 'reachMetadata').mockReturnValue(caughtUp.promise);
  const returned = vi.fn();
  const declared = admin.createQueue('q', { topics: ['t'] }).then(returned);
  await pass(2_000);
  expect(returned).not.toHaveBeenCalled();
  caughtUp.resolve({});
  await run(declared);
});

test('a queue that has had only one filter is declared without waiting for metadata', async () => {
  const { declare, cluster } = await world(only('charge'));
  const { service } = cluster.servers.node(1).server.broker.services.queues;
  using waits = vi.spyOn(service, 'reachMetadata');
  await declare(only('charge'));
  expect(waits).not.toHaveBeenCalled();
});
