import { expect, test, vi } from 'vitest';
import { Partition } from '../../../../../src/core/replication/partition.ts';
import { QueuePartition } from '../../../../../src/features/queues/broker/queue-partition.ts';
import { ShareSession } from '../../../../../src/features/queues/broker/share/share-session.ts';
import { QueueMemory } from '../../../../../src/features/queues/rules/queue-memory.ts';
import { anotherClient } from '../../../../support/client-world.ts';
import { storeActions } from '../../../../support/copy-world.ts';
import { upTo } from '../../../../support/queue-world.ts';
import { hostOf } from '../../../../support/server-cluster.ts';
import { erasureWorld } from '../../event-stores/broker/erasures/erasure-world.ts';

const FAILOVER_MS = 1_600;

/** Node 2 leads the topic, and has no part in the others. `misled` knows only that node. */
async function ledByNode2(topic = 's', spec = { attempts: 5 }) {
  const world = await erasureWorld(spec, 3);
  const { cluster, admin, run } = world;
  for (const name of ['s', '__redrive.q', '__queue_state']) {
    const { partitions } = await run(admin.describeTopic(name));
    for (const at of partitions.keys()) await cluster.move(name, at, 1, 3);
  }
  await cluster.move(topic, 0, 2, 3, 1);
  await run(admin.electLeaders());
  await world.pass(3_000);
  expect((await run(admin.describeTopic(topic))).partitions[0].leaderId).toBe(2);
  const misled = await anotherClient(world, { brokers: [`${hostOf(2)}:9095`] });
  const cutOff = () => {
    for (const id of [1, 3]) cluster.servers.wires.cut(hostOf(2), hostOf(id));
  };
  return { ...world, misled, cutOff };
}

/** Cuts node 2 off while its worker runs a slow job, and adds a worker. Returns what both get. */
async function failOverDuringSlowJob({ work, misled, cutOff, pass, run, sleep }, busyMs) {
  const seen = [];
  const begun = Promise.withResolvers();
  const handler = ({ value }) => {
    seen.push(value);
    if (value !== 'slow') return;
    begun.resolve();
    return sleep(busyMs);
  };
  work(handler, { concurrency: 1 }, misled);
  await run(begun.promise);
  cutOff();
  await pass(FAILOVER_MS);
  work(({ value }) => void seen.push(value), { concurrency: 20 });
  return seen;
}

test.each(['new', 'retried'])(
  'a leader that is cut off, and so lacks the marker, hands out no %s event',
  async (kind) => {
    const { append, erase, work, misled, cutOff, cluster, pass, run } = await ledByNode2();
    const first = work((job) => job.retry({ delayMs: 3_000 }));
    if (kind === 'retried') await append('a', 'SECRET');
    await pass(500);
    await run(first.queue.close());
    if (kind === 'new') await append('a', 'SECRET');
    cutOff();
    await pass(4_000);
    await erase('a');
    const { seen } = work(undefined, {}, misled);
    await pass(2_000);
    cluster.servers.wires.mend();
    await pass(10_000);
    expect(seen).toEqual(['null#1']);
  },
);

// The old leader has read the event ahead. Its turn comes just before, or long after, the
// confirmation runs out.
test.each([
  ['s', 1, 1_950],
  ['s', 10, 500],
  ['__redrive.q', 1, 1_950],
])('no event of a cut-off leader of %s follows its marker, behind %i slow jobs', async (...row) => {
  const [topic, count, busyMs] = row;
  const world = await ledByNode2(topic, { attempts: 1 });
  const { append, erase, admin, cluster, pass, run } = world;
  await append('b', ...upTo(count).map(() => 'slow'));
  await append('a', 'SECRET');
  if (topic !== 's') {
    await world.rejectAll();
    await run(admin.redrive('q'));
  }
  const seen = await failOverDuringSlowJob(world, busyMs);
  await erase('a');
  await pass(10_000);
  cluster.servers.wires.mend();
  await pass(10_000);
  expect(seen.slice(seen.indexOf(null)).filter((value) => value !== 'slow')).toEqual([null]);
});

test('a marker waits for the previous leader of a partition that rests at its new one', async () => {
  using _ = vi.spyOn(QueueMemory.prototype, 'keepsIdleOpen', 'get').mockReturnValue(false);
  const { erase, work, cutOff, pass } = await ledByNode2('__redrive.q');
  const { seen } = work();
  cutOff();
  await pass(FAILOVER_MS);
  await erase('a');
  await pass(1_500);
  expect(seen).toEqual([]);
  await pass(1_000);
  expect(seen).toEqual(['null#1']);
});

test.each(['s', '__redrive.q'])('an unconfirmed leader of %s says so, and waits', async (topic) => {
  const world = await ledByNode2(topic);
  const { append, work, misled, cutOff, admin, cluster, pass, run } = world;
  await append('a', 'event');
  if (topic !== 's') await world.rejectAll().then(() => run(admin.redrive('q')));
  cutOff();
  const { seen } = work(undefined, {}, misled);
  await pass(30_000);
  expect(JSON.stringify(cluster.servers.node(2).log)).toContain(
    'confirm that broker 2 still leads',
  );
  cluster.servers.wires.mend();
  await pass(10_000);
  expect(seen).toEqual(['event#1']);
});

test('one confirmation serves many reads, and a queue without such jobs needs none', async () => {
  const { append, send, work, pass } = await ledByNode2();
  for (const n of upTo(40)) await append(`${n}`, 'x'.repeat(30_000));
  using confirming = vi.spyOn(Partition.prototype, 'isConfirmedLeader');
  const { seen } = work();
  await pass(900);
  expect(seen).toHaveLength(40);
  await pass(5_000);
  await send(['plain']);
  await pass(100);
  expect(seen).toHaveLength(41);
  const topics = confirming.mock.contexts.map(({ topicPartition }) => topicPartition.topic);
  expect(topics.filter((topic) => topic !== '__queue_state')).toEqual(['s']);
});

test.each([
  ['slow jobs', {}, 3_000],
  ['a slow rate', { rate: { jobs: 1, perMs: 3_000 } }, 0],
])('events take turns with the backlog of a topic under %s', async (_, spec, busyMs) => {
  const { append, send, work, pass, sleep } = await erasureWorld(spec);
  await send(upTo(40).map(() => 'plain'));
  const { seen } = work(() => sleep(busyMs), { concurrency: 1 });
  await pass(500);
  await append('a', 'event', 'event', 'event');
  await pass(45_000);
  expect(seen.filter((value) => value === 'event#1')).toHaveLength(3);
});

test('events take turns among workers that leave after one job, until the queue is paused', async () => {
  const { append, send, work, admin, pass, run } = await erasureWorld();
  await send(upTo(40).map(() => 'plain'));
  await append('a', ...upTo(40).map(() => 'event'));
  const firsts = [];
  for (const _ of upTo(8)) {
    const closed = Promise.withResolvers();
    const { queue, seen } = work(() => closed.resolve(queue.close()), { concurrency: 1 });
    await run(closed.promise);
    firsts.push(seen[0]);
    await pass(5_000);
  }
  expect(firsts.filter((value) => value === 'event#1').length).toBeGreaterThan(2);
  await run(admin.pauseQueue('q'));
  await pass(100);
  using confirming = vi.spyOn(Partition.prototype, 'isConfirmedLeader');
  await pass(5_000);
  expect(confirming).not.toHaveBeenCalled();
});

test('the confirmations are looked at by the clock, not for each job', async () => {
  const { append, work, pass, sleep } = await erasureWorld();
  await append('a', ...upTo(200).map(() => 'event'));
  const { seen } = work(() => sleep(5), { concurrency: 1 });
  await pass(100);
  using renewing = vi.spyOn(QueuePartition.prototype, 'renewConfirmation');
  await pass(2_000);
  expect(seen).toHaveLength(200);
  expect(renewing.mock.calls.length).toBeLessThan(40);
});

test('a job that waits for its retry costs no confirmations while workers are busy', async () => {
  const { append, send, work, pass, sleep } = await erasureWorld({ attempts: 5 });
  await append('a', 'event');
  work((job) => (job.value === 'event' ? job.retry({ delayMs: 60_000 }) : sleep(60_000)), {
    concurrency: 1,
  });
  await pass(500);
  await send(['plain']);
  await pass(500);
  using confirming = vi.spyOn(Partition.prototype, 'isConfirmedLeader');
  await pass(10_000);
  expect(confirming).not.toHaveBeenCalled();
});

test('a share fetch does not keep an event until it has its minimum of bytes', async () => {
  const { append, cluster, run, elapsedMs } = await erasureWorld();
  await append('a', 'event');
  const { server, machine } = cluster.servers.node(1);
  const { queues, replicas } = server.broker.services;
  const session = queues.addWorker(
    'q',
    { clientId: 'c', principal: 'User:x', host: 'h' },
    (identity, host) =>
      new ShareSession(identity, { ...machine.env, wake: () => host.wake(), onClosed() {} }),
  );
  const limits = { minBytes: 100_000, maxBytes: 1e6, maxRecords: 100, maxWaitMs: 8_000 };
  const partitions = new Set([replicas.partition('s', 0)]);
  const beganMs = elapsedMs();
  const acquired = await run(session.acquire(partitions, limits, new AbortController().signal));
  expect([acquired.size, elapsedMs() - beganMs < 200]).toEqual([1, true]);
});

/** The queue has two jobs left in the store that node 2 leads, and also reads its copy `c`. */
async function withCopy() {
  const world = await ledByNode2('s', { attempts: 5, order: 'key' });
  const { append, admin, cluster, run } = world;
  await append('b', 'slow');
  await append('a', 'SECRET');
  await storeActions(world).copy('s', 'c');
  for (const at of upTo(3)) await cluster.move('c', at, 1, 3);
  await run(admin.alterQueue('q', { addTopics: ['c'] }));
  return world;
}

test.each([0, 200, 400, 600, 800])(
  'a marker that has waited for a retry in the source also waits for its cut-off leader (%i)',
  async (phaseMs) => {
    const world = await withCopy();
    const { work, client, pass, run } = world;
    await pass(3_000);
    const first = work((job) => job.retry({ delayMs: job.value === 'slow' ? 2_000 : 2_010 }));
    await pass(500);
    await run(client.eventStore('c').erase('a', { ifFinished: false }));
    await pass(100);
    await run(first.queue.close());
    await pass(6_000 + phaseMs);
    const seen = await failOverDuringSlowJob(world, 1_950);
    await pass(15_000);
    expect(seen.slice(seen.indexOf(null))).toEqual([null]);
  },
);

test.each([0, 250, 750])(
  'a marker in a copy waits for a cut-off leader of the source (%i)',
  async (phaseMs) => {
    const world = await withCopy();
    const { client, pass, run } = world;
    await pass(5_000 + phaseMs);
    const seen = await failOverDuringSlowJob(world, 1_950);
    await pass(50);
    await run(client.eventStore('c').erase('a', { ifFinished: false }));
    await pass(12_000);
    expect(seen.slice(seen.indexOf(null))).toEqual([null]);
  },
);

test('the only broker has no predecessor to wait for after a restart', async () => {
  const { erase, work, cluster, newClient, pass } = await erasureWorld();
  await cluster.servers.stop(1);
  await cluster.startNode(1);
  const { seen } = work(undefined, {}, await newClient());
  await erase('a');
  await pass(1_000);
  expect(seen).toEqual(['null#1']);
});
