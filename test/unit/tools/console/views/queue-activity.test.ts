import { expect, test } from 'vitest';
import { previousTickMs } from '../../../../../src/tools/console/views/previous-tick.ts';
import { fail, hang, upTo } from '../../../../support/queue-world.ts';
import { consoleWorld } from '../console-world.ts';

async function open(spec = {}) {
  const world = await consoleWorld();
  const { client, admin } = world.context.session;
  const run = (promise) => world.cluster.run(promise);
  // These records are from before the queue's start.
  await world.send(3);
  await run(
    admin.createQueue('q', {
      topics: ['t'],
      from: 'latest',
      backoff: { firstMs: 600_000 },
      ...spec,
    }),
  );
  const activity = (context = {}) => world.call('queueActivity', { queue: 'q' }, context);
  const states = async () =>
    (await activity()).jobs.map(({ key, state }) => `${atob(key.base64)} ${state}`);
  const work = (handler) =>
    void client.queue('q', { key: 'string' }).run({ onError() {} }, handler);
  return { ...world, admin, run, activity, states, work, producer: client.producer() };
}

test('recent jobs have their state, also after a redrive', async () => {
  const { send, work, pass, run, admin, states, activity } = await open();
  const reject = (job) => job.reject(new Error('no'));
  const handlers = { k3: hang, k4: reject, k5: fail, k7: reject };
  work((job) => handlers[job.key]?.(job));
  await send(5);
  await pass(1_000);
  await run(admin.alterQueue('q', { paused: true }));
  await send(1);
  expect(await states()).toEqual([
    'k8 waiting',
    'k7 dead',
    'k6 finished',
    'k5 retrying',
    'k4 dead',
    'k3 running',
  ]);
  expect((await activity()).jobs[1].stack).toContain('at Object.reject');
  const { letters } = await run(admin.listDeadLetters('q'));
  await run(admin.redrive('q', { ids: [letters[1].id] }));
  expect(await states()).toEqual(expect.arrayContaining(['k7 waiting', 'k4 dead']));
  handlers.k7 = undefined;
  await run(admin.alterQueue('q', { paused: false }));
  await pass(1_000);
  expect(await states()).toContain('k7 finished');
  await send(100);
  expect(await states()).toHaveLength(20);
});

test('no job counts as finished while the dead letters cannot be read', async () => {
  const { send, work, pass, run, admin, activity } = await open({ attempts: 1 });
  work(fail);
  await send(1);
  await pass(1_000);
  await run(admin.deleteTopic('q.dead-letters'));
  expect(await activity()).toMatchObject({
    jobs: [{ state: 'unknown' }],
    warnings: [expect.stringContaining('q.dead-letters')],
  });
});

test('the schedules that pass the filter show their last and next run, also in a busy topic', async () => {
  const { work, pass, run, producer, activity, env } = await open({
    filter: { key: 'a*', headers: { for: 'q' } },
  });
  const tick = { topic: 't', partition: 0, key: 'a', headers: { for: 'q' }, everyMs: 5_000 };
  for (const each of [
    { id: 'ours' },
    { id: 'new', everyMs: 600_000 },
    { id: 'other key', key: 'b' },
    { id: 'other header', headers: {} },
  ])
    await run(producer.schedule({ ...tick, ...each }));
  let runs = 0;
  work((job) => ++runs === 2 && job.reject('no'));
  await pass(11_000);
  const { schedules, jobs } = await activity();
  expect(jobs.map(({ state }) => state)).toEqual(['dead', 'finished']);
  expect(schedules).toMatchObject([
    { id: 'ours', rule: 'every 5 s', last: jobs[0] },
    { id: 'new', last: null },
  ]);

  await run(producer.sendBatch(upTo(10_000).map(() => ({ topic: 't', partition: 0, value: '' }))));
  // Each search runs out of time after its first read.
  let nowMs = 0;
  const slow = {
    ...env,
    clock: { wallMs: () => env.clock.wallMs(), monotonicMs: () => (nowMs += 120) },
  };
  const busy = await activity({ env: slow });
  expect(busy.warnings).toContain('Only the newest records of t were searched for jobs.');
  expect(busy.schedules[0]).toEqual(schedules[0]);
});

test.each([
  ['30 2 * * *', '2027-01-04T01:30Z', '2027-01-03T01:30Z'],
  ['* 9 * * 1-5', '2027-01-04T08:00Z', '2027-01-01T08:59Z'],
  ['0 12 1 1 *', '2027-01-01T11:00Z', '2026-01-01T11:00Z'],
  ['* * * * * *', '2027-01-01T11:00:01Z', '2027-01-01T11:00Z'],
])('the tick of %s before %s', (cron, due, previous) => {
  expect(previousTickMs({ cron, timeZone: 'Europe/Berlin' }, Date.parse(due))).toBe(
    Date.parse(previous),
  );
});
