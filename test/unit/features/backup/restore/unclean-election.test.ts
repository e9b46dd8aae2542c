import { expect, test } from 'vitest';
import { FileError } from '../../../../../src/base/env/ports.ts';
import { StoreError } from '../../../../../src/base/object-store/store.ts';
import { manifestName } from '../../../../../src/features/backup/archive.ts';
import { type BackupWorld, backupWorld } from '../backup-world.ts';
import { drain, moment, offsetsOf } from './readers.ts';

const threeNodes = () => backupWorld({ nodes: 3, settings: { 'min.insync.replicas': '1' } });

/** The topic loses what `write` gives it, after a backup has seen that. */
async function lose(world: BackupWorld, write: () => Promise<unknown>, topic = 't', at = 0) {
  const { cluster, run, admin } = world;
  await cluster.move(topic, at, 2, 3);
  await cluster.killNode(3);
  await write();
  const untilMs = await moment(world);
  const { id: backup } = await world.backUp();
  await cluster.killNode(2);
  await cluster.startNode(3);
  await world.pass(2_000);
  await run(admin.electLeaders([], { unclean: true, force: true }));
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

test('a restore rewinds if the deleted topic has lost records that no later backup shows', async () => {
  const { world, backup } = await passedOver(['t']);
  for (const id of await world.archive.ids())
    if (id > backup) await world.store.remove(manifestName(id));
  await world.restore({ topic: 't' });
  expect(await drain(world, 'q')).toEqual(['x#1']);
});

test('a queue takes that progress along to another name, with a warning', async () => {
  const { world, untilMs } = await passedOver(['t', 'u']);
  const warnings = await warningsOf(world, { as: 'u', untilMs, isDryRun: false });
  expect(await world.read('u')).toHaveLength(2);
  expect(await drain(world, 'q')).toEqual([]);
  expect(warnings).toMatch(/t-0: .* may skip .*varve queue reset/);
});

test.for(['the cluster', 'a newer backup'])(
  'an erased key stays erased if %s has its marker at the offset of a lost event',
  async (witness) => {
    const world = await threeNodes();
    const { run, admin } = world;
    await run(admin.createEventStore('t', { partitionCount: 1 }));
    const events = world.client.eventStore('t', { value: 'string' });
    const append = (key: string) => run(events.append(key, ['x'], { expected: 'any' }));
    await append('ann');
    const { backup, untilMs } = await lose(world, () => append('bob'));
    await run(events.erase('ann', { ifFinished: false }));
    if (witness === 'a newer backup') {
      await world.backUp();
      await run(admin.deleteTopic('t', { purge: true }));
    }
    expect(await warningsOf(world, { as: 'u', untilMs, revives: true })).toMatch(
      'erased since: ann',
    );
    await world.restore({ topic: 't', as: 'u', backup });
    expect(await world.read('u')).toEqual(['1:bob=x', '2:ann=null']);
  },
);

test('each restore names the last backup before a loss', async () => {
  const { world, backup } = await passedOver(['t']);
  const loss = `t-0: the log lost records after backup ${backup}`;
  for (const more of [{}, { backup, keepsProgress: true }, { untilMs: await moment(world) }])
    expect(await warningsOf(world, more)).toMatch(loss);
  expect(await warningsOf(await world.another(), { topic: undefined })).toMatch(loss);
});

test('a clean election gives no such warning', async () => {
  const world = await threeNodes();
  await world.cluster.addTopic('t');
  await world.run(world.admin.createQueue('q', { topics: ['t'] }));
  await world.cluster.move('t', 0, 2);
  await world.send('t', ['k=done']);
  await drain(world, 'q');
  await world.backUp();
  await world.cluster.move('t', 0, 3);
  await world.send('t', ['k=new']);
  await world.backUp({ full: true });
  expect(await warningsOf(await world.another(), { topic: undefined })).not.toMatch('lost');
});

test.for([1, 3])('one backup has progress in 2 lost records, and %i successors', async (count) => {
  const world = await threeNodes();
  const { cluster, run, admin } = world;
  await cluster.addTopic('t');
  await run(admin.createQueue('q', { topics: ['t'] }));
  await world.send('t', ['k=done']);
  await drain(world, 'q');
  await run(admin.resetGroupOffsets('g', [{ topic: 't', to: 'latest' }]));
  await lose(world, async () => {
    await cluster.fill('t', 0, 2);
    await world.pass(10_000);
    expect(await drain(world, 'q')).toHaveLength(2);
    await run(admin.resetGroupOffsets('g', [{ topic: 't', to: 'latest' }]));
  });
  await world.send('t', Array(count).fill('k=successor'));
  await world.backUp();
  await world.prune();
  expect(await drain(world, 'q')).toHaveLength(count);
  const other = await world.another();
  const warnings = await warningsOf(other, { topic: undefined });
  expect(warnings).toMatch(/queue q .* lost .* t-0/);
  if (count === 1) expect(warnings).toMatch(/group g .* lost .* t-0/);
});

test('a restore to a time warns of scheduled records that were lost after it', async () => {
  const world = await threeNodes();
  await world.cluster.addTopic('t');
  const schedule = (value: string) =>
    world.run(world.producer.schedule({ topic: 't', id: 'a', key: 'k', value, delayMs: 900_000 }));
  await schedule('old');
  const shards = (await world.backUp()).topics.find(({ name }) => name === '__scheduled')!;
  const at = shards.partitions.findIndex(({ end }) => end > 0);
  const { untilMs, backup } = await lose(world, () => schedule('new'), shards.name, at);
  await world.backUp();
  await world.run(world.admin.deleteTopic('t'));
  expect(await warningsOf(world, { untilMs: untilMs + 1_500 })).toMatch(
    `__scheduled-${at}: the log lost records after backup ${backup}`,
  );
});

test('the plan names an erased key whose lost event stays as a dead letter', async () => {
  const world = await threeNodes();
  const { run, admin, client } = world;
  await run(admin.createEventStore('t', { partitionCount: 1 }));
  await run(admin.createQueue('q', { topics: ['t'] }));
  void client.queue('q').run((job) => job.value !== null && job.reject('no'));
  const events = client.eventStore('t');
  const append = (key: string) =>
    run(events.append(key, ['x'], { expected: 'any' })).then(() => world.pass(10_000));
  for (const key of ['ann', 'bob']) await append(key);
  await lose(world, () => append('ann'));
  for (const key of ['ann', 'bob']) await run(events.erase(key, { ifFinished: false }));
  await world.backUp();
  await world.prune();
  const other = await world.another();
  const warnings = await warningsOf(other, { topic: undefined, isDryRun: false });
  await other.run(other.client.eventStore('t').erase('ann', { ifFinished: false }));
  other.cluster.servers.node(1).machine.clock.jumpWall(86_400_000);
  await other.pass(60_000);
  expect(await other.cluster.values('q.dead-letters')).toEqual([]);
  expect(warnings).toMatch(/dead letters .*: ann; erase them again/);
});

test('a queue is named if a second election has brought back older records', async () => {
  const world = await threeNodes();
  const { cluster, run, admin } = world;
  await cluster.addTopic('t');
  await run(admin.createQueue('q', { topics: ['t'] }));
  await world.send('t', ['k=done']);
  await drain(world, 'q');
  for (const { name, partitions } of (await world.backUp()).topics)
    for (const at of name === 't' ? [] : partitions.keys()) await cluster.move(name, at, 1);
  await cluster.move('t', 0, 2, 3);
  await cluster.killNode(3);
  await cluster.fill('t', 0, 2);
  const swap = async (from: number, to: number) => {
    await cluster.killNode(from);
    await cluster.startNode(to);
    await world.pass(2_000);
    await run(admin.electLeaders([], { unclean: true, force: true }));
    await world.pass(10_000);
  };
  await swap(2, 3);
  await world.send('t', ['k=lost']);
  expect(await drain(world, 'q')).toEqual(['lost#1']);
  await swap(3, 2);
  await world.backUp();
  expect(await drain(world, 'q')).toHaveLength(2);
  const other = await world.another();
  const warnings = await warningsOf(other, { topic: undefined, isDryRun: false });
  expect(await drain(other, 'q')).toHaveLength(1);
  expect(warnings).toMatch(/queue q .* lost .* t-0/);
});

test('more dead letters of a key that was erased and used again cost no more reads', async () => {
  const world = await threeNodes();
  const { run, admin, client, cluster } = world;
  await run(admin.createEventStore('t', { partitionCount: 1 }));
  await run(admin.createQueue('q', { topics: ['t'] }));
  void client.queue('q').run((job) => job.value !== null && job.reject('no'));
  const events = client.eventStore('t');
  await cluster.move('t', 0, 2);
  await run(events.append('ann', ['x'], { expected: 'any' }));
  await run(events.erase('ann', { ifFinished: false }));
  await run(events.append('ann', Array(100).fill('x'), { expected: 'any' }));
  await cluster.move('t', 0, 3);
  await run(events.append('bob', ['x'], { expected: 'any' }));
  await world.pass(10_000);
  await world.backUp();
  let reads = 0;
  world.store.before = (action) => action === 'get' && reads++;
  expect(await warningsOf(await world.another(), { topic: undefined })).not.toMatch('lost');
  expect(reads).toBeLessThan(20);
});

test.for([new StoreError('it is archived'), new FileError('EIO', 'a file', 'read')])(
  'an older backup that cannot be read stops no restore, and is named: %s',
  async (error) => {
    const { world, backup } = await passedOver(['t']);
    world.store.before = (_, name) => name === manifestName(backup) && Promise.reject(error);
    for (const more of [{ backup: (await world.archive.ids()).at(-1) }, {}])
      expect(await warningsOf(world, more)).toMatch(error.message);
  },
);

test('a newer backup on a bad sector stops no restore of an older one', async () => {
  const world = await backupWorld();
  await world.run(world.admin.createEventStore('t', { partitionCount: 1 }));
  const { id: backup } = await world.backUp();
  const newer = manifestName((await world.backUp()).id);
  world.store.before = (_, name) =>
    name === newer && Promise.reject(new FileError('EIO', name, 'read'));
  expect(await warningsOf(await world.another(), { topic: undefined, backup })).toMatch(newer);
});
