import { createRequire } from 'node:module';
import { expect, test, vi } from 'vitest';
import { MAX_REPEATS } from '../../../../../src/features/schedules/rules/repeats.ts';
import { named, scheduleWorld, ticksIn } from '../../../../support/schedule-world.ts';
import { BrokerWorld } from '../../../core/broker/broker-world.ts';

const HOUR_MS = 3_600_000;

async function repeatWorld(options = {}) {
  const world = await scheduleWorld(options);
  const startMs = world.env.clock.wallMs();
  return {
    ...world,
    repeat: (rule: object, id = 'r') =>
      world.run(world.producer.schedule({ topic: 't', id, ...rule })),
    /** In whole seconds since the start. */
    ticks: async (topic = 't') =>
      (await ticksIn(world, topic)).map(({ tickMs }) => Math.floor((tickMs - startMs) / 1000)),
  };
}

test('each tick says which it is, until the schedule is cancelled', async () => {
  const world = await repeatWorld();
  const headers = { own: 'kept', 'varve-tick-ms': 'of a copy' };
  await world.repeat({ cron: '*/10 * * * * *', key: 'k', value: 'v', headers });
  await world.pass(30_000);
  await world.run(world.producer.cancel({ topic: 't', id: 'r' }));
  await world.pass(30_000);
  const ticks = await ticksIn(world, 't');
  expect(ticks.map(({ tickMs }) => tickMs - ticks[0].tickMs)).toEqual([0, 10_000, 20_000]);
  expect(ticks[0].tickMs % 10_000).toBe(0);
  expect(ticks[2]).toMatchObject({ id: 'r', key: 'k', value: 'v' });
  expect(ticks[2].headers.map(({ key }) => key)).toEqual([
    'own',
    'varve-schedule-id',
    'varve-tick-ms',
  ]);
  expect(await world.metric('waiting_records')).toBe(0);
});

test('a call with the same rule changes the value, and neither moves nor doubles a tick', async () => {
  const { repeat, pass, ticks, cluster } = await repeatWorld();
  for (let second = 0; second < 35; second++) {
    await repeat({ everyMs: 10_500, value: `${Math.floor(second / 15)}` });
    await pass(1_000);
  }
  expect(await ticks()).toEqual([10, 21, 31]);
  expect(await cluster.values('t')).toEqual(['0', '1', '2']);
});

test('it also keeps a tick that is too far ahead for the window, after a restart', async () => {
  const world = await repeatWorld({ settings: { 'schedule.memory.bytes': '32768' } });
  const dueMs = async () =>
    (await world.run(world.admin.listSchedules('t', { id: 'r' }))).schedules[0].dueMs;
  await world.schedule(named('near', 600), { delayMs: 60_000 });
  await world.repeat({ everyMs: HOUR_MS });
  const before = await dueMs();
  await world.cluster.killNode(1);
  await world.cluster.startNode(1);
  await world.repeat({ everyMs: HOUR_MS });
  expect(await dueMs()).toBe(before);
  expect(await world.metric('waiting_records')).toBe(601);
});

test.each([10_000, 20_000])(
  'one tick stands for an outage, also if a service starts at once with %i ms',
  async (everyMs) => {
    const { repeat, pass, ticks, cluster } = await repeatWorld();
    await repeat({ everyMs: 10_000 });
    await pass(15_000);
    await cluster.killNode(1);
    await pass(50_000);
    await cluster.startNode(1);
    await repeat({ everyMs });
    // If the owed tick has left before that call, the next is due a whole period after it.
    await pass(21_000);
    expect((await ticks()).slice(0, 2)).toEqual([10, 20]);
    expect((await ticks())[2]).toBeGreaterThanOrEqual(70);
  },
);

test('one tick stands for the time in which its partition is down, or its topic deleted', async () => {
  const { repeat, pass, ticks, cluster, run, admin } = await repeatWorld({ nodes: 2 });
  await cluster.move('__scheduled', 0, 1);
  await cluster.move('t', 0, 2);
  await repeat({ everyMs: 20_000 });
  await cluster.killNode(2);
  await pass(65_000);
  await cluster.startNode(2);
  await pass(5_000);
  expect(await ticks()).toHaveLength(1);
  await run(admin.deleteTopic('t'));
  await pass(55_000);
  await run(admin.undeleteTopic('t', { newName: 'u' }));
  await pass(20_000);
  const [first, ...rest] = await ticks('u');
  expect(rest.map((second) => second - first)).toEqual([60, 120]);
});

test('a purge ends a schedule, and a new topic of that name gets none of it', async () => {
  const { repeat, pass, ticks, cluster, metric } = await repeatWorld();
  await repeat({ everyMs: 5_000 });
  await cluster.addTopic('t');
  await pass(20_000);
  expect([await ticks(), await metric('waiting_records')]).toEqual([[], 0]);
});

test('another rule, a cancellation in the same request, and a single record each begin anew', async () => {
  const { repeat, pass, ticks, producer, run, cluster } = await repeatWorld();
  await repeat({ everyMs: 60_000 });
  await repeat({ everyMs: 10_000 });
  await pass(15_000);
  const again = { topic: 't', id: 'r' };
  await run(
    Promise.all([producer.cancel(again), producer.schedule({ ...again, everyMs: 10_000 })]),
  );
  await pass(12_000);
  expect(await ticks()).toEqual([10, 25]);
  await repeat({ delayMs: 1_000, value: 'once' });
  await pass(60_000);
  expect(await cluster.values('t')).toEqual([null, null, 'once']);
});

test('a tick waits, and stays the same, while its leader lacks the time zone', async () => {
  const world = await repeatWorld();
  await world.repeat({ cron: '* * * * *', timeZone: 'Asia/Tokyo' });
  const [{ dueMs }] = (await world.run(world.admin.listSchedules('t'))).schedules;
  const { Cron } = createRequire(import.meta.url)('croner');
  using _ = vi.spyOn(Cron.prototype, 'nextRun').mockImplementationOnce(() => {
    throw new Error('this broker knows no time zone');
  });
  await world.pass(120_000);
  expect(await world.ticks()).toEqual([]);
  expect(JSON.stringify(world.warnings())).toContain('knows no time zone');
  await world.pass(310_000);
  const [first, second] = await ticksIn(world, 't');
  expect([first.tickMs, second.tickMs]).toEqual([dueMs, dueMs + 360_000]);
});

test('more cron expressions than a round computes all tick once', async () => {
  const world = await repeatWorld();
  await world.pass(61_000 - (world.env.clock.wallMs() % 60_000));
  const calls = named('r', 59).map((id, n) =>
    world.producer.schedule({ topic: 't', id, cron: `* * * * 0-6,${'1,'.repeat(n)}1` }),
  );
  await world.run(Promise.all(calls));
  await world.pass(70_000);
  expect((await ticksIn(world, 't')).map(({ id }) => id).sort()).toEqual(named('r', 59).sort());
});

test('a full shard takes no new repeating record, but takes those again that it has', async () => {
  const world = await repeatWorld({
    settings: { 'schedule.partition.max.bytes': `${512 * MAX_REPEATS}` },
  });
  await world.schedule(named('r', MAX_REPEATS), { everyMs: HOUR_MS });
  const error = await world.failure(
    world.producer.schedule({ topic: 't', id: 'more', everyMs: HOUR_MS }),
  );
  expect([error.code, error.message]).toEqual([
    'SCHEDULES_FULL',
    expect.stringContaining('10000 repeating'),
  ]);
  await world.schedule(['r7'], { everyMs: HOUR_MS });
  await world.cluster.addTopic('u');
  await world.repeat({ topic: 'u', everyMs: HOUR_MS });
});

test.each([
  [{ cron: '0 0 30 2 *' }, 'INVALID_REQUEST', 'matches no date'],
  [{ cron: '* * * * *', timeZone: 'Berlin' }, 'INVALID_REQUEST', 'knows no time zone "Berlin"'],
  [{ cron: '* * * * *', value: 'x'.repeat(70_000) }, 'MESSAGE_TOO_LARGE', 'may have 65536'],
  [{ cron: '* * * * *', id: undefined }, 'INVALID_ARGUMENT', 'needs an `id`'],
  [{ cron: '* * * * *', delayMs: 5 }, 'INVALID_ARGUMENT', 'only one of'],
  [{ cron: '' }, 'INVALID_ARGUMENT', 'must not be empty'],
  [{ everyMs: 999 }, 'INVALID_ARGUMENT', '`everyMs`'],
  [{ everyMs: 1_000, timeZone: 'UTC' }, 'INVALID_ARGUMENT', 'only with `cron`'],
])('a wrong rule is refused, and the one before stays: %#', async (rule, code, text) => {
  const { producer, repeat, failure, run, admin } = await repeatWorld();
  await repeat({ everyMs: HOUR_MS });
  const wrong = failure(producer.schedule({ topic: 't', id: 'r', ...rule }));
  const right = producer.schedule({ topic: 't', id: 's', everyMs: HOUR_MS });
  expect(await wrong).toMatchObject({ code, message: expect.stringContaining(text) });
  await run(right);
  const { schedules } = await run(admin.listSchedules('t'));
  expect(schedules.map(({ repeat }) => repeat.everyMs)).toEqual([HOUR_MS, HOUR_MS]);
});

const repeat = { cron: '', timeZone: '', everyMs: 1_000 };
const entry = { id: 'r', cancel: false, atMs: 0, delayMs: -1, headers: [], repeat };
const requestOf = (...entries: object[]) => ({
  topic: 't',
  topicId: new Uint8Array(0),
  serial: 0,
  entries,
});

test('a request with too many rules, or with a delay, is refused', async () => {
  const world = await BrokerWorld.open();
  await world.createTopic('t');
  const schedule = (...entries: object[]) =>
    world.run(world.useCases.schedule(requestOf(...entries)));
  await expect(schedule(...Array(33).fill(entry))).rejects.toThrow('at most 32');
  await schedule({ ...entry, cancel: true });
  await world.pass(100);
  const { refusals } = await schedule({ ...entry, delayMs: 1 });
  expect(refusals[0].error.message).toContain('give the first tick as at_ms');
  for (const delayMs of [0, -1, -2])
    expect(await schedule({ ...entry, delayMs })).toEqual({ error: undefined, refusals: [] });
});

test('the audit log names who begins and ends a repeating record, and no single one', async () => {
  const world = await BrokerWorld.open({ 'access.audit.file': 'audit' });
  await world.createTopic('t');
  const schedule = (...entries: object[]) =>
    world.run(world.useCases.schedule(requestOf(...entries)));
  const single = { ...entry, id: 's', delayMs: 500, repeat: undefined };
  await schedule(single);
  await world.pass(100);
  await schedule(entry);
  await schedule({ ...entry, id: 'refused', delayMs: 1 });
  await schedule({ ...entry, cancel: true }, { ...single, cancel: true });
  expect(
    world.audited.filter(({ action }) => action === 'schedule').map(({ subject }) => subject),
  ).toEqual([
    { topic: 't', id: 'r', repeat },
    { topic: 't', id: 'r', repeat: null },
  ]);
});
