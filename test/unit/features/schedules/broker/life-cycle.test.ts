import { expect, test } from 'vitest';
import { anotherClient } from '../../../../support/client-world.ts';
import { filesWith } from '../../../../support/files-with.ts';
import { named, scheduleWorld } from '../../../../support/schedule-world.ts';

const DAY_MS = 86_400_000;

test('the ids of a new topic replace none of a deleted one, whose ids count under its next name', async () => {
  const world = await scheduleWorld({ settings: { 'offsets.topic.num.partitions': '4' } });
  const { run, admin, cluster } = world;
  const ids = named('r', 9);
  await world.schedule(ids, { delayMs: 5_000 });
  await run(admin.deleteTopic('t'));
  await run(admin.createTopic({ name: 't' }));
  const producer = (await anotherClient(world)).producer();
  for (const id of ids) await run(producer.schedule({ topic: 't', id, value: 'new', delayMs: 10 }));
  await run(admin.undeleteTopic('t', { newName: 'old' }));
  await run(producer.cancel({ topic: 'old', id: 'r0' }));
  await world.pass(7_000);
  expect((await cluster.values('old')).sort()).toEqual(ids.slice(1));
  expect(await cluster.values('t')).toEqual(Array(9).fill('new'));
});

test.each([false, true])(
  'a purge takes scheduled records from the files; after a crash: %s',
  async (crashes) => {
    const world = await scheduleWorld();
    const { cluster, run, pass } = world;
    await world.schedule(named('r', 5), { value: 'SECRET', delayMs: 300 * DAY_MS });
    await cluster.removeTopic('t');
    if (crashes) await cluster.killNode(1).then(() => cluster.startNode(1));
    await pass(15_000);
    expect(await world.metric('waiting_records')).toBe(0);
    const { machine } = cluster.servers.node(1);
    machine.clock.jumpWall(DAY_MS);
    await pass(60_000);
    expect(await run(filesWith(machine.env.files, 'SECRET'))).toEqual([]);
  },
);

test('the records of a purged topic are not overdue while they are dropped', async () => {
  const { schedule, cluster, metric, pass } = await scheduleWorld();
  await schedule(named('r', 5), { delayMs: DAY_MS });
  await cluster.removeTopic('t');
  do {
    expect(await metric('overdue_seconds')).toBe(0);
    await pass(20);
  } while ((await metric('waiting_records')) > 0);
});

test('topics that have filled the room leave some for another one', async () => {
  const world = await scheduleWorld({ settings: { 'schedule.partition.max.bytes': '1MiB' } });
  const taken = [];
  for (const topic of ['a', 'b', 'c', 'd', 'a']) {
    await world.run(world.admin.createTopics([{ name: topic }]));
    const calls = named('', 300).map(() =>
      world.producer.schedule({ topic, value: 'x'.repeat(8_000), delayMs: DAY_MS }),
    );
    const outcomes = await world.run(Promise.allSettled(calls));
    expect(outcomes.at(-1).reason.code).toBe('SCHEDULES_FULL');
    taken.push(outcomes.filter(({ status }) => status === 'fulfilled').length);
  }
  expect(taken).toEqual([131, 13, 11, 9, 0]);
});
