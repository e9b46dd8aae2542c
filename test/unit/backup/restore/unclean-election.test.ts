import { expect, test } from 'vitest';
import { type BackupWorld, backupWorld } from '../backup-world.ts';
import { drain, moment, offsetsOf } from './readers.ts';

const threeNodes = () => backupWorld({ nodes: 3, settings: { 'min.insync.replicas': '1' } });

/** The topic t loses what `write` gives it, after a backup has seen that. */
async function lose(world: BackupWorld, write: () => Promise<unknown>) {
  const { cluster, run, admin } = world;
  await cluster.move('t', 0, 2, 3);
  await cluster.killNode(3);
  await write();
  const untilMs = await moment(world);
  const { id: backup } = await world.backUp();
  await cluster.killNode(2);
  await cluster.startNode(3);
  await world.pass(2_000);
  await run(admin.electLeaders([], { unclean: true }));
  await cluster.startNode(2);
  await world.pass(10_000);
  return { untilMs, backup };
}

/** The queue q and the group g have finished a record at the offset of a lost one. */
async function passedOver(topics: string[]) {
  const world = await threeNodes();
  const { cluster, run, admin } = world;
  for (const topic of topics) await cluster.addTopic(topic);
  await run(admin.createQueue('q', { topics }));
  const finish = async (value: string) => {
    await world.send('t', [`k=${value}`]);
    await run(admin.resetGroupOffsets('g', [{ topic: 't', to: 'latest' }]));
    expect(await drain(world, 'q')).toEqual([`${value}#1`]);
  };
  await finish('done');
  const loss = await lose(world, () => cluster.fill('t', 0, 1));
  await finish('successor');
  await world.backUp();
  await run(admin.deleteTopics(topics));
  return { world, ...loss };
}

async function warningsOf(world: BackupWorld, options: object): Promise<string> {
  const { plan } = await world.restore({ topic: 't', isDryRun: true, ...options });
  return plan.warnings.join('\n');
}

test('the plan warns of progress in the successors of lost records, and names a way out', async () => {
  const { world, untilMs, backup } = await passedOver(['t']);
  for (const more of [{}, { keepsProgress: true }, { recordsOnly: true }])
    expect(await warningsOf(world, { untilMs, ...more })).toMatch(
      new RegExp(`t-0: .* may skip .*--backup ${backup}`),
    );
  for (const more of [{}, { untilMs }])
    expect(await warningsOf(world, { backup, keepsProgress: true, ...more })).toMatch(
      /group g .* stays past them.*queue q .* not as jobs/s,
    );
  await world.restore({ topic: 't', untilMs, backup });
  expect(await drain(world, 'q')).toEqual(['x#1']);
  expect(await offsetsOf(world, 'g')).toEqual([1]);
});

test('a queue takes that progress along to another name, with a warning', async () => {
  const { world, untilMs } = await passedOver(['t', 'u']);
  const warnings = await warningsOf(world, { as: 'u', untilMs, isDryRun: false });
  expect(await world.read('u')).toHaveLength(2);
  expect(await drain(world, 'q')).toEqual([]);
  expect(warnings).toMatch(/t-0: .* may skip .*varve queue reset/);
});

test.for(['the cluster', 'a newer backup'])(
  'an erased key is named if %s has its marker at the offset of a lost event',
  async (witness) => {
    const world = await threeNodes();
    const { run, admin } = world;
    await run(admin.createEventStore('t', { partitionCount: 1 }));
    const events = world.client.eventStore('t', { value: 'string' });
    const append = (key: string) => run(events.append(key, ['x'], { expected: 'any' }));
    await append('ann');
    const { backup, untilMs } = await lose(world, () => append('bob'));
    await run(events.erase('ann'));
    if (witness === 'a newer backup') {
      await world.backUp();
      await run(admin.deleteTopic('t', { purge: true }));
    }
    expect(await warningsOf(world, { as: 'u', untilMs })).toMatch('erased since: ann');
    const warnings = await warningsOf(world, { as: 'u', backup, isDryRun: false });
    expect(await world.read('u')).toEqual(['0:ann=x', '1:bob=x']);
    expect(warnings).toMatch('erased since: ann');
  },
);
