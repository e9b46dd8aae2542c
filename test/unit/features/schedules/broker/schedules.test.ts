import { expect, test } from 'vitest';
import { clientWorld } from '../../../../support/client-world.ts';
import { lostResponse, named, scheduleWorld } from '../../../../support/schedule-world.ts';
import { BrokerWorld } from '../../../core/broker/broker-world.ts';

const SMALL_WINDOW = { 'schedule.memory.bytes': '32768' };
const DELIVERED = 'records_total{outcome="delivered"}';

const request = { topic: 't', topicId: new Uint8Array(0), serial: 0, entries: [] };

test('a schedule needs the right to write its topic, and no other', async () => {
  const world = await BrokerWorld.open();
  await world.createTopic('t');
  const entries = [{ id: 'a', cancel: false, atMs: 0, delayMs: 1, headers: [] }];
  const schedule = (topic: string) =>
    world.run(world.useCases.schedule({ ...request, topic, entries }));
  world.authorizer = (_, { operation, name }) => operation === 'Write' && name === 't';
  await expect(schedule('u')).rejects.toThrow('lacks the right Write on topic "u"');
  expect(world.broker.image.topics.size).toBe(1);
  expect(await schedule('t')).toEqual({ refusals: [] });
});

test('nobody sends to __scheduled', async () => {
  const { producer, failure } = await scheduleWorld();
  const error = await failure(producer.send({ topic: '__scheduled', key: 't/a', value: 'v' }));
  expect(error.code).toBe('INVALID_TOPIC_EXCEPTION');
});

test('far more records than fit into memory arrive once, also if all are due in one millisecond', async () => {
  const { schedule, producer, cluster, run, pass, metric, env } = await scheduleWorld({
    settings: SMALL_WINDOW,
  });
  const values = named('v', 600);
  const at = env.clock.wallMs() + 20_000;
  await schedule(values, { at });
  await run(Promise.all(values.slice(0, 200).map((id) => producer.cancel({ topic: 't', id }))));
  await schedule(values.slice(500), { at: at + 60_000 });
  await pass(19_000);
  expect(await cluster.values('t')).toEqual([]);
  expect(await metric('waiting_records')).toBe(400);
  await pass(3_000);
  expect(await cluster.values('t')).toEqual(values.slice(200, 500));
  await pass(60_000);
  expect(await cluster.values('t')).toEqual(values.slice(200));
  expect([await metric('waiting_records'), await metric(DELIVERED)]).toEqual([0, 400]);
  expect(await metric('scans_total')).toBe(1);
});

test('a long log gives up its records, wherever in it they are, and however far ahead', async () => {
  const { schedule, cluster, pass, metric } = await scheduleWorld({ settings: SMALL_WINDOW });
  await schedule(['first'], { delayMs: 700_000 });
  await schedule(named('far', 45_000), { delayMs: 86_400_000 });
  await schedule(['last'], { delayMs: 701_000 });
  await pass(699_000);
  expect(await cluster.values('t')).toEqual([]);
  await pass(3_000);
  expect(await cluster.values('t')).toEqual(['first', 'last']);
  expect(await metric('waiting_records')).toBe(45_000);
  expect(await metric('refill_bytes_total')).toBeLessThan(600_000);
});

test('the records that are due next cost no reading of those behind them', async () => {
  const settings = { 'schedule.memory.bytes': '2MiB' };
  const { schedule, pass, metric } = await scheduleWorld({ settings });
  const value = 'x'.repeat(900);
  // The window has room for five of these groups.
  for (let group = 1; group <= 80; group++)
    await schedule(named(`${group}-`, 100), { value, delayMs: group * 5_000 });
  await pass(402_000);
  expect([await metric(DELIVERED), await metric('scans_total')]).toEqual([8_000, 1]);
  expect(await metric('refill_bytes_total')).toBeLessThan(2 * 8_000 * value.length);
});

test('a restart keeps what waits, and repeats nothing; large records are read from the log', async () => {
  const { schedule, cluster, pass } = await scheduleWorld();
  const large = named('', 5).map((n) => n.repeat(300_000));
  await schedule(['early'], { delayMs: 1 });
  for (const [n, value] of large.entries()) await schedule([value], { id: `${n}`, delayMs: 5_000 });
  await pass(100);
  await cluster.killNode(1);
  await cluster.startNode(1);
  await pass(6_000);
  expect(await cluster.values('t')).toEqual(['early', ...large]);
});

test('what is scheduled and cancelled while a new leader reads its log counts', async () => {
  const { schedule, producer, cluster, run, pass, metric } = await scheduleWorld();
  await schedule(['cancelled', 'kept'], { delayMs: 20_000 });
  await cluster.killNode(1);
  const { disk } = cluster.servers.node(1).machine;
  const starting = cluster.startNode(1);
  disk.plan({ operation: 'read', path: /__scheduled.*\.log$/, delayMs: 2_000, times: Infinity });
  await starting;
  await schedule(['new'], { delayMs: 30_000 });
  await run(producer.cancel({ topic: 't', id: 'cancelled' }));
  expect(await metric('scans_total')).toBe(0);
  await pass(60_000);
  expect(await cluster.values('t')).toEqual(['kept', 'new']);
});

test('a leader that dies while it reads its log leaves all to the next one', async () => {
  const { schedule, producer, cluster, run, pass, metric } = await scheduleWorld({
    settings: SMALL_WINDOW,
  });
  await schedule(named('v', 400), { delayMs: 30_000 });
  await cluster.killNode(1);
  const starting = cluster.startNode(1);
  const { disk } = cluster.servers.node(1).machine;
  disk.plan({ operation: 'read', path: /__scheduled.*\.log$/, delayMs: 2_000, times: Infinity });
  await starting;
  await run(producer.cancel({ topic: 't', id: 'v0' }));
  expect(await metric('scans_total')).toBe(0);
  await cluster.killNode(1);
  await cluster.startNode(1);
  await pass(90_000);
  expect(await cluster.values('t')).toEqual(named('v', 400).slice(1));
});

test('a partition that is down holds up no other, however much waits for it', async () => {
  const world = await scheduleWorld({ nodes: 2, partitions: 2, settings: SMALL_WINDOW });
  const { schedule, cluster, pass, metric, warnings } = world;
  await cluster.move('__scheduled', 0, 1);
  await schedule(named('down', 500), { partition: 1, delayMs: 1_000 });
  await schedule(named('up', 200), { partition: 0, delayMs: 2_000 });
  await cluster.killNode(2);
  await pass(15_000);
  expect(await cluster.values('t', 0)).toEqual(named('up', 200));
  expect(await metric('overdue_seconds')).toBeGreaterThan(13);
  expect(warnings().map(({ message }) => message)).toContain('scheduled records are held up');
  expect(await metric('refill_bytes_total')).toBeLessThan(1_000_000);
  await cluster.startNode(2);
  await pass(5_000);
  expect(await cluster.values('t', 1)).toEqual(named('down', 500));
  expect(await metric('overdue_seconds')).toBe(0);
});

test('a partition whose leader does not answer holds up no other', async () => {
  const world = await scheduleWorld({ nodes: 2, partitions: 2, settings: SMALL_WINDOW });
  const { schedule, cluster, pass, peers } = world;
  await cluster.move('__scheduled', 0, 1);
  await cluster.move('t', 0, 1);
  await cluster.move('t', 1, 2);
  peers.deliver = () => new Promise(() => {});
  await schedule(named('mute', 500), { partition: 1, delayMs: 1_000 });
  await schedule(named('up', 200), { partition: 0, delayMs: 2_000 });
  await pass(15_000);
  expect(await cluster.values('t', 1)).toEqual([]);
  expect(await cluster.values('t', 0)).toEqual(named('up', 200));
});

test('a successor repeats the batch that its predecessor has delivered, and the topic recognises it', async () => {
  const { schedule, cluster, pass, peers } = await scheduleWorld({ nodes: 2 });
  await cluster.move('__scheduled', 0, 2);
  let attempts = 0;
  peers.deliver = async (handle) => {
    const response = await handle();
    return ++attempts === 1 ? new Promise(() => {}) : response;
  };
  await schedule(['a'], { delayMs: 1 });
  await pass(500);
  // It is too late to replace the record, so this is a new one.
  await schedule(['a'], { value: 'a again', delayMs: 1 });
  await cluster.killNode(2);
  await cluster.startNode(2);
  await pass(5_000);
  expect(attempts).toBe(3);
  expect(await cluster.values('t')).toEqual(['a', 'a again']);
});

test('the records of a deleted topic are dropped, and never reach a new one of its name', async () => {
  const { schedule, cluster, pass, metric } = await scheduleWorld();
  await schedule(named('old', 3), { delayMs: 2_000 });
  await cluster.addTopic('t');
  await schedule(['new'], { delayMs: 2_000 });
  await pass(3_000);
  expect(await cluster.values('t')).toEqual(['new']);
  expect([
    await metric('records_total{outcome="dropped"}'),
    await metric('waiting_records'),
  ]).toEqual([3, 0]);
});

test('a record that its topic no longer takes waits on, and holds up no other', async () => {
  const { schedule, cluster, admin, run, pass, warnings } = await scheduleWorld();
  const large = 'x'.repeat(2_000);
  const limit = (bytes: number) =>
    run(admin.alterConfigs([{ name: 't', set: { 'max.message.bytes': bytes } }]));
  await schedule([large], { id: 'large', delayMs: 1_000 });
  await schedule(named('v', 200), { delayMs: 1_000 });
  await limit(500);
  await pass(2_000);
  expect(await cluster.values('t')).toEqual(named('v', 200));
  expect(warnings().at(-1)!.fields).toMatchObject({ record: 't/large' });
  await limit(5_000);
  await pass(300_000);
  expect((await cluster.values('t')).slice(200)).toEqual([large]);
});

test('a full partition refuses records, but takes cancellations', async () => {
  const settings = { 'schedule.partition.max.bytes': `${10 * 512}` };
  const { schedule, producer, run, failure } = await scheduleWorld({ settings });
  await schedule(named('v', 10), { delayMs: 60_000 });
  const refused = failure(producer.schedule({ topic: 't', value: 'v', delayMs: 1 }));
  const cancelled = producer.cancel({ topic: 't', id: 'v0' });
  expect(await refused).toMatchObject({
    code: 'SCHEDULES_FULL',
    retriable: true,
    message: expect.stringContaining('schedule.partition.max.bytes'),
  });
  await run(cancelled);
  await schedule(['one more'], { delayMs: 1 });
});

test('a clock that jumps ahead for a moment delivers nothing early, and holds nothing up', async () => {
  const { schedule, cluster, pass } = await scheduleWorld();
  const { clock } = cluster.servers.node(1).machine;
  await schedule(['soon'], { delayMs: 5_000 });
  await schedule(['late'], { delayMs: 1_800_000 });
  clock.jumpWall(3_600_000);
  await pass(30_000);
  expect(await cluster.values('t')).toEqual(['soon']);
  clock.jumpWall(-3_600_000);
  await pass(70_000);
  expect(await cluster.values('t')).toEqual(['soon']);
  clock.jumpWall(3_600_000);
  await pass(63_000);
  expect(await cluster.values('t')).toEqual(['soon', 'late']);
});

test('one producer id and serial count for each topic by itself', async () => {
  const world = await BrokerWorld.open();
  const entries = named('i', 64).map((id) => ({
    id,
    cancel: false,
    atMs: 0,
    delayMs: 60_000,
    headers: [],
  }));
  for (const topic of ['t', 'u']) await world.createTopic(topic);
  for (const topic of ['t', 'u', 't'])
    await world.run(world.useCases.schedule({ ...request, topic, producerId: 7, entries }));
  const ends = Array.from(
    { length: 16 },
    (_, index) =>
      world.broker.services.replicas.partition('__scheduled', index)?.log.logEndOffset ?? 0,
  );
  expect(ends.reduce((sum, end) => sum + end)).toBe(128);
});

test('the records of a deleted topic make room in a full partition', async () => {
  const settings = { 'schedule.partition.max.bytes': `${10 * 512}` };
  const { schedule, producer, cluster, run, pass, metric } = await scheduleWorld({ settings });
  await cluster.addTopic('u');
  await schedule(named('v', 9), { delayMs: 86_400_000 });
  await run(producer.schedule({ topic: 'u', value: 'stays', delayMs: 86_400_000 }));
  await cluster.removeTopic('t');
  await pass(15_000);
  await run(producer.schedule({ topic: 'u', value: 'fits', delayMs: 1 }));
  await pass(1_000);
  expect([await cluster.values('u'), await metric('waiting_records')]).toEqual([['fits'], 1]);
});

test('an old step of the clock does not lengthen the first delay', async () => {
  const { client, cluster, run, pass } = await clientWorld();
  await cluster.addTopic('t');
  cluster.servers.node(1).machine.clock.jumpWall(-600_000);
  await pass(80_000);
  await run(
    client.producer({ value: 'string' }).schedule({ topic: 't', value: 'a', delayMs: 500 }),
  );
  await pass(2_000);
  expect(await cluster.values('t')).toEqual(['a']);
});

test('a refusal after an unanswered attempt leaves the outcome unknown', async () => {
  const settings = { 'schedule.partition.max.bytes': '1024' };
  const { schedule, producer, wire, failure } = await scheduleWorld({ settings });
  await schedule(['x', 'y'], { delayMs: 60_000 });
  const another = () => failure(producer.schedule({ topic: 't', value: 'z', delayMs: 1 }));
  expect((await another()).code).toBe('SCHEDULES_FULL');
  let attempts = 0;
  wire.aroundCall = (_, send) => (attempts++ === 0 ? Promise.reject(lostResponse()) : send());
  expect(await another()).toMatchObject({
    code: 'OUTCOME_UNKNOWN',
    cause: { code: 'SCHEDULES_FULL' },
  });
});
