import { expect, test } from 'vitest';
import { headerText } from '../../../../../src/client/consumer/record-headers.ts';
import { fail, IDLE, queueWorld, upTo } from '../../../../support/queue-world.ts';

async function tickWorld(spec = {}, partitions = 1) {
  const settings = { 'offsets.topic.num.partitions': '1' };
  const world = await queueWorld(spec, { partitions, settings });
  const producer = world.client.producer({ key: 'string', value: 'json' });
  const startMs = world.env.clock.wallMs();
  /** Each tick as its value and its number. */
  const ran: string[] = [];
  return {
    ...world,
    producer,
    ran,
    repeat: (id: string, more = {}) =>
      world.run(
        producer.schedule({
          topic: 't',
          id,
          value: id,
          everyMs: 10_000,
          missed: 'latest',
          ...more,
        }),
      ),
    start: (handler = (_job): unknown => undefined) =>
      world.work((job) => {
        const tickMs = headerText(job, 'varve-tick-ms');
        if (tickMs) ran.push(`${job.value}${Math.floor((Number(tickMs) - startMs) / 10_000)}`);
        return handler(job);
      }),
  };
}

test.each([{}, { order: 'key' }, { concurrency: 1 }])(
  'workers that return run the newest tick of each schedule, and all other jobs (%j)',
  async (spec) => {
    const { repeat, pass, send, start, ran, counts } = await tickWorld(spec, 3);
    for (const _ of upTo(4)) {
      // Each start of a service declares them again.
      await repeat('a');
      await repeat('b', { key: 'k' });
      await repeat('c', { key: 'k', missed: 'all' });
      await pass(10_200);
      for (const partition of upTo(3)) await send(['x'.repeat(100_000)], { partition });
    }
    const { seen } = start();
    await pass(5_000);
    expect(ran.splice(0).sort()).toEqual(['a4', 'b4', 'c1', 'c2', 'c3', 'c4']);
    expect([seen.length, await counts()]).toEqual([18, IDLE]);
    await pass(10_000);
    expect(ran.sort()).toEqual(['a5', 'b5', 'c5']);
  },
);

test.each([false, true])(
  'ticks that wait for a long run of their key become one (restart: %s)',
  async (restarts) => {
    const { repeat, pass, start, ran, sleep, cluster } = await tickWorld({ order: 'key' });
    await repeat('a', { key: 'k' });
    for (const _ of upTo(2)) start(() => ran.length === 1 && sleep(35_000));
    await pass(35_000);
    if (restarts) await cluster.killNode(1).then(() => cluster.startNode(1));
    await pass(13_000);
    expect(ran).toEqual(['a1', 'a4']);
  },
);

test('a tick that has failed keeps its attempts, and runs again after a redrive', async () => {
  const { repeat, pass, start, ran, run, admin } = await tickWorld({ attempts: 2 });
  await repeat('a');
  start((job) => job.offset < 2 && (job.attempt === 1 ? job.retry({ delayMs: 12_000 }) : fail()));
  await pass(35_000);
  await run(admin.redrive('q'));
  await pass(3_000);
  expect(ran).toEqual(['a1', 'a2', 'a1', 'a3', 'a2', 'a1', 'a2']);
});

test('a tick that the filter passes over replaces none', async () => {
  const { repeat, pass, start, ran } = await tickWorld({ filter: { headers: { to: ['us'] } } });
  for (const to of ['us', 'us', 'them']) {
    await repeat('a', { headers: { to } });
    await pass(10_200);
  }
  start();
  await pass(1_000);
  expect(ran).toEqual(['a2']);
});

test('jobs that have the headers of ticks from another topic all run', async () => {
  const { repeat, pass, start, ran, cluster, client, producer } = await tickWorld();
  await cluster.addTopic('clock');
  await repeat('a', { topic: 'clock' });
  void client
    .consumer({ group: 'g', topics: ['clock'], from: 'earliest' })
    .run(({ headers }) => producer.send({ topic: 't', value: 'copy', headers }));
  await pass(35_000);
  start();
  await pass(1_000);
  expect(ran).toEqual(['copy1', 'copy2', 'copy3']);
});

test('the option is listed, moves no tick, and is checked', async () => {
  const { repeat, pass, run, admin } = await tickWorld();
  const listed = async () => (await run(admin.listSchedules('t'))).schedules[0];
  await repeat('a', { missed: undefined });
  const before = await listed();
  await pass(3_000);
  await repeat('a');
  expect(before.repeat).toEqual({ everyMs: 10_000 });
  expect(await listed()).toEqual({ ...before, repeat: { everyMs: 10_000, missed: 'latest' } });
  await expect(repeat('a', { missed: 'last' })).rejects.toThrow(/'all' or 'latest'/);
  await expect(repeat('a', { everyMs: undefined, delayMs: 1 })).rejects.toThrow(/goes only with/);
});
