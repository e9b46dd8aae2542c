import { expect, test } from 'vitest';
import { type BackupWorld, backupWorld } from '../backup-world.ts';
import { drain, moment, offsetsOf } from './readers.ts';

async function queueWorld() {
  const world = await backupWorld();
  await world.run(world.admin.createTopic({ name: 't', partitionCount: 1 }));
  await world.run(world.admin.createQueue('q', { topics: ['t'], backoff: { firstMs: 20_000 } }));
  await world.run(world.admin.resetGroupOffsets('g', [{ topic: 't', to: 'earliest' }]));
  return world;
}

async function finish(world: BackupWorld): Promise<string[]> {
  await world.run(world.admin.resetGroupOffsets('g', [{ topic: 't', to: 'latest' }]));
  return drain(world, 'q');
}

/** Deletes the topic, restores it, and returns the warnings. */
async function replace(
  world: BackupWorld,
  { purge = false, ...options }: { purge?: boolean; backup?: string; untilMs?: number } = {},
): Promise<string> {
  await world.run(world.admin.deleteTopic('t', { purge }));
  const { plan } = await world.restore({ topic: 't', keepsProgress: true, ...options });
  return plan.warnings.join('\n');
}

test('the original and an earlier restore have finished different jobs', async () => {
  const world = await queueWorld();
  await world.send('t', ['k=a']);
  const untilMs = await moment(world);
  await world.send('t', ['k=b', 'k=c']);
  await world.backUp();
  await drain(world, 'q', (value) => value === 'a');
  await replace(world, { untilMs });
  await world.pass(60_000);
  expect(await finish(world)).toEqual(['a#2']);
  const warnings = await replace(world);
  expect(await finish(world)).toEqual(['a#2']);
  expect(warnings).toMatch('queue q gets up to 1 job');
});

test('jobs were finished in another restore of the same original', async () => {
  const world = await queueWorld();
  await world.send('t', ['k=a']);
  const { id: backup } = await world.backUp();
  await replace(world);
  await world.backUp();
  await replace(world, { backup });
  expect(await finish(world)).toEqual(['a#1']);
  const warnings = await replace(world);
  expect(await finish(world)).toEqual(['a#1']);
  expect(warnings).toMatch(/group g gets up to 1 record.*queue q gets up to 1 job/s);
});

test('jobs were finished in a restore that is purged, beside its deleted original', async () => {
  const world = await queueWorld();
  await world.send('t', ['k=a']);
  await world.backUp();
  await replace(world);
  expect(await finish(world)).toEqual(['a#1']);
  const warnings = await replace(world, { purge: true });
  expect(await finish(world)).toEqual(['a#1']);
  expect(warnings).toMatch('if t was restored before, queue q gets up to 1 job');
});

test.for([
  [false, 'group new gets no offsets'],
  [true, 'may not know all groups of t'],
] as const)('a group has read only another restore, purge %s', async ([purge, warning]) => {
  const world = await queueWorld();
  await world.send('t', ['k=a']);
  const { id: backup } = await world.backUp();
  await replace(world);
  await world.backUp();
  await replace(world, { backup });
  await world.run(world.admin.resetGroupOffsets('new', [{ topic: 't', to: 'latest' }]));
  expect(await replace(world, { purge })).toMatch(warning);
});

test('a count of repeats says that it lacks the jobs that waited for their key', async () => {
  const world = await queueWorld();
  const backoff = { firstMs: 20_000 };
  await world.run(world.admin.createQueue('keyed', { topics: ['t'], order: 'key', backoff }));
  await world.send('t', ['k=a', 'k=b', 'k=c']);
  await drain(world, 'keyed', () => true);
  await world.backUp();
  expect(await replace(world, { purge: true })).toMatch(
    'queue keyed gets up to 1 job of t (and later ones with the same key)',
  );
});

test('restores that each come from a backup of the last one repeat nothing', async () => {
  const world = await queueWorld();
  for (let round = 0; round < 6; round++) {
    await world.send('t', [`k=${round}`]);
    await world.backUp();
    expect(await replace(world)).not.toMatch(/repeats|goes back/);
    expect(await offsetsOf(world, 'g')).toEqual([round]);
    expect(await finish(world)).toEqual([`${round}#1`]);
  }
});

test('a key was erased in a restore that is purged, beside its deleted original', async () => {
  const world = await backupWorld();
  await world.run(world.admin.createEventStore('t', { partitionCount: 1 }));
  const events = () => world.client.eventStore('t', { value: 'string' });
  await world.run(events().append('ann', ['x'], { expected: 'any' }));
  await world.backUp();
  await replace(world);
  await world.run(events().erase('ann', { ifFinished: false }));
  expect(await replace(world, { purge: true })).toMatch('any key that was erased');
});

test('a topic that had only scheduled records at a time comes from its original', async () => {
  const world = await queueWorld();
  await world.run(world.producer.schedule({ topic: 't', key: 'k', value: 'a', delayMs: 20_000 }));
  await world.backUp();
  const untilMs = await moment(world);
  await world.backUp();
  await replace(world);
  await world.backUp();
  await replace(world, { untilMs });
  await world.pass(30_000);
  expect(await world.read('t')).toEqual(['0:k=a']);
});
