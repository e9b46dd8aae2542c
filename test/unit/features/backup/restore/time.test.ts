import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { idOf } from '../../../../../src/features/backup/archive.ts';
import { EndFinder } from '../../../../../src/features/backup/restore/time-end.ts';
import { ticksIn } from '../../../../support/schedule-world.ts';
import { backupWorld } from '../backup-world.ts';
import { moment } from './readers.ts';

const COMPACTED = {
  'cleanup.policy': 'compact',
  'segment.ms': '1000',
  'min.cleanable.dirty.ratio': '0',
};

test('the end is the first that leaves the fewest records on the wrong side', async () => {
  const property = fc.property(fc.array(fc.boolean()), (areLater) => {
    const finder = new EndFinder({ min: 0, max: areLater.length });
    for (const [offset, isLater] of areLater.entries()) finder.add(offset, 1, isLater);
    const ends = Array.from({ length: areLater.length + 1 }, (_, offset) => ({
      offset,
      laterKept: areLater.slice(0, offset).filter((is) => is).length,
      earlierLeftOut: areLater.slice(offset).filter((is) => !is).length,
    }));
    const wrong = (end) => end.laterKept + end.earlierLeftOut;
    expect(finder.result(areLater.length)).toEqual(ends.sort((a, b) => wrong(a) - wrong(b))[0]);
  });
  await fc.assert(property, { seed: 1 });
});

test('a fast clock cuts nothing off, and old timestamps from after a later backup stay out', async () => {
  const world = await backupWorld();
  await world.cluster.addTopic('t');
  await world.send('t', ['k=0']);
  await world.send('t', ['k=fast'], { timestampMs: world.env.clock.wallMs() + 600_000 });
  await world.send('t', ['k=2', 'k=3']);
  const untilMs = await moment(world);
  await world.send('t', ['k=late']);
  await world.backUp();
  await world.send('t', ['k=old', 'k=old'], { timestampMs: untilMs });
  await world.backUp();
  await world.restore({ topic: 't', isStrict: false, as: 'u', untilMs });
  expect(await world.read('u')).toEqual(['0:k=0', '1:k=fast', '2:k=2', '3:k=3']);
  expect(world.warnings).toEqual([
    expect.stringContaining('t-0: the restore keeps 1 record with a later timestamp'),
    expect.stringContaining('t-0: the restore leaves out 2 records'),
    expect.stringContaining('the last 4 records of t, only timestamps tell'),
  ]);
  await world.restore({ topic: 't', as: 'v', untilMs, isStrict: true });
  expect(await world.read('v')).toEqual(['0:k=0']);
});

test.for([
  [1, ['0:k=0', '1:k=1', '2:k=2', '3:k=3'], 'takes 1 record from backup'],
  [3, ['0:k=0', '1:k=1', '3:k=3'], 'no backup has the 1 record'],
])(
  'records before offset %i were deleted, and come from an older backup',
  async ([start, back, warning]) => {
    const world = await backupWorld();
    await world.cluster.addTopic('t');
    await world.send('t', ['k=0', 'k=1']);
    await world.backUp();
    await world.send('t', ['k=2', 'k=3']);
    const untilMs = await moment(world);
    await world.run(
      world.admin.alterConfigs([{ name: 't', set: { 'retention.ms': '600000' } }], { force: true }),
    );
    for (const offset of [start, 6]) {
      await world.send('t', ['k=late']);
      await world.cluster.deleteRecords('t', 0, offset);
      await world.backUp();
    }
    const { plan } = await world.restore({ topic: 't', as: 'u', untilMs });
    expect(await world.read('u')).toEqual(back);
    expect(plan.topics[0].records).toBe(back.length);
    expect(plan.topics[0].configs).toEqual({});
    expect(world.warnings).toContainEqual(expect.stringContaining(warning));
  },
);

test('values that compaction has removed come from the backup of that time', async () => {
  const world = await backupWorld();
  await world.run(world.admin.createTopic({ name: 't', partitionCount: 1, configs: COMPACTED }));
  await world.send('t', ['a=1', 'b=1']);
  const untilMs = await moment(world);
  await world.backUp();
  for (const text of ['a=2', 'a=3', 'c=1']) {
    await world.send('t', [text]);
    await world.pass(60_000);
  }
  expect(await world.read('t')).not.toContain('0:a=1');
  await world.backUp({ full: true });
  await world.restore({ topic: 't', as: 'u', untilMs });
  expect(await world.read('u')).toEqual(['0:a=1', '1:b=1']);
  expect(world.warnings.join()).not.toContain('compacted');
});

test('the topic of that time comes back, and not a later one of its name', async () => {
  const world = await backupWorld();
  await world.cluster.addTopic('t');
  await world.send('t', ['k=old']);
  await world.backUp();
  const untilMs = await moment(world);
  await world.cluster.removeTopic('t');
  await world.cluster.addTopic('t');
  await world.backUp();
  await world.restore({ topic: 't', as: 'u', untilMs });
  expect(await world.read('u')).toEqual(['0:k=old']);
  expect(world.warnings).toContainEqual(expect.stringContaining('has another topic of the name t'));
});

async function schedulesAroundATime() {
  const world = await backupWorld();
  const { run, producer } = world;
  const schedule = (id: string, delayMs: number, value = 'then') =>
    run(producer.schedule({ topic: 't', id, key: id, value, delayMs }));
  await world.cluster.addTopic('t');
  await schedule('past', 1);
  await schedule('delivered', 3_000);
  await schedule('cancelled', 20_000);
  await schedule('replaced', 21_000);
  await world.pass(1_000);
  const untilMs = await moment(world);
  await run(producer.cancel({ topic: 't', id: 'cancelled' }));
  await schedule('replaced', 21_000, 'later');
  await schedule('new', 20_000, 'later');
  await world.pass(5_000);
  return { world, untilMs, schedule };
}

test('scheduled records are those of that time', async () => {
  const { world, untilMs } = await schedulesAroundATime();
  await world.backUp();
  await world.cluster.removeTopic('t');
  const { plan } = await world.restore({ topic: 't', untilMs });
  expect(plan.schedules).toEqual([{ topic: 't', records: 3, overdue: 1, uncertain: 0 }]);
  await world.pass(30_000);
  expect(await world.read('t')).toEqual([
    '0:past=then',
    '1:delivered=then',
    '2:cancelled=then',
    '3:replaced=then',
  ]);
});

test("the plan counts schedules that changed between a backup's time and its cut", async () => {
  const { world, untilMs } = await schedulesAroundATime();
  const manifest = await world.backUp();
  await world.archive.complete({ ...manifest, id: idOf(untilMs - 1), timeMs: untilMs - 1 });
  const { plan } = await (await world.another()).restore({ topic: 't', isStrict: false, untilMs });
  expect(plan.schedules[0].uncertain).toBeGreaterThanOrEqual(3);
  expect(plan.warnings).toContainEqual(expect.stringContaining('cannot tell what waited'));
});

test('the plan warns of a time at which a backup was fixing its moment', async () => {
  const { world } = await schedulesAroundATime();
  const manifest = await world.backUp();
  expect(manifest.cutEndMs).toBeGreaterThanOrEqual(manifest.timeMs);
  await world.archive.complete({ ...manifest, cutEndMs: manifest.timeMs + 20 });
  const warningsAt = async (untilMs: number) =>
    (
      await (await world.another()).restore({ topic: 't', isStrict: false, untilMs })
    ).plan.warnings.join();
  expect(await warningsAt(manifest.timeMs + 5)).toMatch(/had just begun .* next 15 ms/);
  expect(await warningsAt(manifest.timeMs + 20)).not.toContain('had just begun');
  expect(await warningsAt(manifest.timeMs - 1)).not.toContain('had just begun');
});

test('the plan counts the scheduled records whose state of that time is compacted away', async () => {
  const { world, untilMs, schedule } = await schedulesAroundATime();
  const { 'cleanup.policy': _, ...set } = COMPACTED;
  await world.run(world.admin.alterConfigs([{ name: '__scheduled', set }]));
  await world.pass(30_000);
  for (const id of 'abcdefgh') await schedule(id, 1e7);
  await world.pass(120_000);
  await world.backUp();
  const { plan } = await (await world.another()).restore({ topic: 't', isStrict: false, untilMs });
  expect(plan.schedules[0].uncertain).toBeGreaterThanOrEqual(3);
  expect(plan.warnings).toContainEqual(expect.stringContaining('t may lack scheduled records'));
  expect(plan.warnings).toContainEqual(
    expect.stringContaining('the backups cannot tell what waited'),
  );
});

test.for(['before', 'behind'])(
  'a record that was delivered %s the end, on the other side of the time, arrives once',
  async (side) => {
    const world = await backupWorld();
    await world.cluster.addTopic('t');
    const nowMs = world.env.clock.wallMs();
    if (side === 'behind') await world.send('t', ['k=fast'], { timestampMs: nowMs + 600_000 });
    await world.run(
      world.producer.schedule({ topic: 't', key: 'due', value: 'x', delayMs: 2_000 }),
    );
    await world.pass(10_000);
    if (side === 'before') await world.send('t', ['k=slow', 'k=slow'], { timestampMs: nowMs });
    await world.backUp();
    await world.cluster.removeTopic('t');
    await world.restore({
      topic: 't',
      isStrict: false,
      untilMs: nowMs + (side === 'before' ? 1_000 : 9_000),
    });
    await world.pass(5_000);
    expect((await world.read('t')).filter((text) => text.includes('due'))).toEqual(['0:due=x']);
  },
);

test.for(['before', 'behind', 'at'])(
  'a repeating record goes on after a restore, and a tick %s the end arrives once',
  async (side) => {
    const world = await backupWorld();
    await world.cluster.addTopic('t');
    const nowMs = world.env.clock.wallMs();
    if (side === 'behind') await world.send('t', ['k=fast'], { timestampMs: nowMs + 600_000 });
    await world.run(world.producer.schedule({ topic: 't', id: 'r', key: 'k', everyMs: 20_000 }));
    await world.pass(25_000);
    if (side === 'before') await world.send('t', ['k=slow', 'k=slow'], { timestampMs: nowMs });
    await world.backUp();
    await world.cluster.removeTopic('t');
    const untilMs = { before: nowMs + 9_000, behind: nowMs + 24_000 }[side];
    await world.restore({ topic: 't', isStrict: false, untilMs });
    await world.pass(nowMs + 50_000 - world.env.clock.wallMs());
    const ticks = await ticksIn(world, 't');
    expect(ticks.map(({ tickMs }) => Math.floor((tickMs - nowMs) / 10_000))).toEqual([2, 4]);
    expect(ticks[1].headers).toHaveLength(2);
  },
);

test('a restored schedule still skips missed ticks', async () => {
  const world = await backupWorld();
  const repeat = { everyMs: 20_000, missed: 'latest' } as const;
  await world.cluster.addTopic('t');
  await world.run(world.producer.schedule({ topic: 't', id: 'r', ...repeat }));
  await world.backUp();
  await world.cluster.removeTopic('t');
  await world.restore({ topic: 't' });
  expect((await world.run(world.admin.listSchedules('t'))).schedules).toMatchObject([{ repeat }]);
});

test('the plan counts a record that was on its way at that time, and is compacted away', async () => {
  const world = await backupWorld();
  const { run, admin, cluster } = world;
  await cluster.addTopic('t');
  await run(world.producer.schedule({ topic: 't', value: 'x', delayMs: 1_000 }));
  const untilMs = world.env.clock.wallMs() + 2_000;
  const slow = { operation: 'sync', path: /__scheduled.*log$|journal/, delayMs: 2_000 } as const;
  cluster.servers.node(1).machine.disk.plan(slow);
  await world.pass(10_000);
  await run(admin.alterConfigs([{ name: '__scheduled', set: { 'max.compaction.lag.ms': 1_000 } }]));
  await world.pass(120_000);
  await world.backUp();
  const { plan } = await (await world.another()).restore({ topic: 't', isStrict: false, untilMs });
  expect(plan.topics).toMatchObject([{ records: 0 }]);
  expect(plan.schedules).toMatchObject([{ records: 0, uncertain: 1 }]);
  const other = await world.another();
  await other.restore({ topic: 't', isStrict: false, untilMs, recordsOnly: true });
  expect(other.warnings).toContain('the restore leaves out about 1 scheduled record of t');
});
