import { expect, test, vi } from 'vitest';
import { listSchedulesMethod } from '../../../../../src/base/rpc/api/schedule-service.ts';
import { call } from '../../../../../src/base/rpc/method.ts';
import { ScheduleLog } from '../../../../../src/features/schedules/broker/shard-log.ts';
import { clientWorld } from '../../../../support/client-world.ts';
import { named, scheduleWorld } from '../../../../support/schedule-world.ts';

const HOUR_MS = 3_600_000;

async function pagesOf({ run, admin }, options = {}, between = async () => {}) {
  const pages = [];
  let cursor: string | undefined;
  do {
    const page = await run(admin.listSchedules('t', { ...options, cursor }));
    pages.push(page.schedules.map(({ id }) => id));
    cursor = page.cursor;
    await between();
  } while (cursor !== undefined);
  return pages;
}

test('a page tells time, rule, key and the beginning of the value; the repeating ones first', async () => {
  const { producer, run, admin, env } = await scheduleWorld({ partitions: 2 });
  const at = env.clock.wallMs() + HOUR_MS;
  const rule = { cron: '0 0 1 1 *', timeZone: 'Asia/Tokyo' };
  await run(producer.schedule({ topic: 't', id: 'late', value: null, at: at + 1 }));
  await run(
    producer.schedule({
      topic: 't',
      id: 'früh',
      key: 'k',
      value: 'x'.repeat(999),
      partition: 1,
      at,
    }),
  );
  await run(producer.schedule({ topic: 't', id: 'yearly', ...rule }));
  const { schedules, cursor } = await run(admin.listSchedules('t'));
  expect(cursor).toBeUndefined();
  expect(schedules).toMatchObject([
    { id: 'yearly', repeat: rule, key: null, value: null },
    { id: 'früh', dueMs: at, repeat: null, partition: 1, keyBytes: 1, valueBytes: 999 },
    { id: 'late', dueMs: at + 1 },
  ]);
  expect(`${Buffer.from(schedules[1].value)}`).toBe('x'.repeat(256));
});

test.each([1, 7, 40, 1_000])(
  'pages of %i have what waits once, over all brokers and while ticks move',
  async (limit) => {
    const settings = { 'offsets.topic.num.partitions': '4', 'schedule.memory.bytes': '16384' };
    const world = await scheduleWorld({ nodes: 3, settings });
    const { schedule, producer, run, pass, cluster } = world;
    await cluster.addTopic('u');
    await schedule(named('other', 30), { topic: 'u', delayMs: HOUR_MS });
    await schedule(named('ré', 20), { everyMs: 1_000 });
    await schedule(named('once', 70), { delayMs: HOUR_MS });
    await schedule(named('delivered', 10), { delayMs: 1 });
    await pass(1_000);
    await pagesOf(world);
    await schedule(named('once', 20), { delayMs: 2 * HOUR_MS });
    await run(Promise.all(named('once', 10).map((id) => producer.cancel({ topic: 't', id }))));
    const pages = await pagesOf(world, { limit }, () => pass(300));
    expect(pages.flat().sort()).toEqual(
      [...named('once', 70).slice(10), ...named('ré', 20)].sort(),
    );
    expect(pages[0]).toHaveLength(Math.min(limit, 80));
    for (const [id, found] of [
      ['once33', 1],
      ['ré7', 1],
      ['once3', 0],
      ['other3', 0],
    ])
      expect((await pagesOf(world, { id, limit })).flat()).toEqual(Array(found).fill(id));
  },
);

test('a call reads a limited part of a long log, and little of what other topics have there', async () => {
  const world = await scheduleWorld();
  const { schedule, cluster, run } = world;
  const channel = cluster.servers.transport.connect(cluster.addresses[0], { maxMessageBytes: 1e7 });
  await cluster.addTopic('u');
  await schedule(['first'], { delayMs: HOUR_MS });
  await schedule(named('big', 45), { topic: 'u', value: 'x'.repeat(900_000), delayMs: HOUR_MS });
  await schedule(['last'], { delayMs: HOUR_MS });
  using reads = vi.spyOn(ScheduleLog.prototype, 'read');
  const ask = async (topic: string) => {
    reads.mockClear();
    const request = { topic, limit: 0, cursor: '', id: '' };
    const page = await run(call(channel, listSchedulesMethod, request, { timeoutMs: 5_000 }));
    const bytes = reads.mock.settledResults.reduce((sum, { value }) => sum + value.bytes, 0);
    return {
      ids: page.schedules.map(({ id }) => id),
      isLast: page.cursor === '',
      megabytes: bytes / 1e6,
    };
  };
  const large = await ask('u');
  expect(large.isLast).toBe(false);
  expect(large.megabytes).toBeLessThan(19);
  const small = await ask('t');
  expect(small).toMatchObject({ ids: ['first', 'last'], isLast: true });
  expect(small.megabytes).toBeLessThan(1);
});

test('a cursor goes on at a new leader', async () => {
  const { schedule, run, admin, cluster } = await scheduleWorld();
  await schedule(named('r', 5), { delayMs: HOUR_MS });
  const { cursor } = await run(admin.listSchedules('t', { limit: 3 }));
  await cluster.killNode(1);
  await cluster.startNode(1);
  const { schedules } = await run(admin.listSchedules('t', { cursor }));
  expect(schedules.map(({ id }) => id)).toEqual(['r3', 'r4']);
});

test('a list creates no topic, and names what is wrong with a call', async () => {
  const { client, cluster, run, failure } = await clientWorld();
  const admin = client.admin();
  await cluster.addTopic('t');
  expect(await run(admin.listSchedules('t'))).toEqual({ schedules: [], cursor: undefined });
  expect((await run(admin.listTopics())).map(({ name }) => name)).toEqual(['t']);
  expect((await failure(admin.listSchedules('u'))).code).toBe('UNKNOWN_TOPIC_OR_PARTITION');
  expect((await failure(admin.listSchedules('t', { cursor: 'o0.eA' }))).message).toContain(
    'not a cursor',
  );
  expect((await failure(admin.listSchedules('t', { limit: 1_001 }))).message).toContain('`limit`');
});
