import { expect, test } from 'vitest';
import { offset } from '../../../../../src/base/model/ids.ts';
import { emptyBatch } from '../../../../../src/core/records/rebuild-batch.ts';
import { splitBatches } from '../../../../../src/core/records/validate-batch.ts';
import { filesWith } from '../../../../support/files-with.ts';
import { type BrokerWorld, item } from '../../../core/broker/broker-world.ts';
import { keyedBatch, recordsIn } from '../../../core/log/log-world.ts';
import { KeysWorld } from './keys-world.ts';

const HOUR_MS = 3_600_000;

/** A day passes with few timers. */
const SETTINGS = {
  'log.key.index.memtable.entries': '4',
  'log.segment.bytes': '1MiB',
  'log.cleaner.backoff.ms': '10m',
};

const secretFiles = (world: BrokerWorld): Promise<string[]> =>
  world.run(filesWith(world.machine.env.files, 'SECRET'));

async function allRecords(world: BrokerWorld): Promise<string[]> {
  const { log } = world.broker.services.replicas.partition('k', 0);
  const batches = [];
  for (let at = offset(0); at < log.logEndOffset;) {
    const read = await world.run(Promise.resolve(log.read(at, 1, log.logEndOffset)));
    batches.push(...read.batches.flatMap(splitBatches).map(({ bytes }) => bytes));
    at = read.nextOffset;
  }
  return recordsIn(batches);
}

const shorten = (world: BrokerWorld, set = { 'max.compaction.lag.ms': '1h' }) =>
  world.run(world.useCases.alterTopicConfigs([{ name: 'k', set, unset: [] }], false));

test('an erased key has no events at once, keeps a version, and may begin again', async () => {
  const keys = await KeysWorld.open();
  await keys.append(['a=1', 'b=1', 'a=2']);
  const waiting = keys.sendRead('a', { after: 2, maxWaitMs: 20_000 });
  expect(await keys.erase('a')).toBe('a@3');
  expect(await keys.respond(waiting)).toMatchObject({ records: [], version: 3, erasedVersion: 3 });
  expect(await keys.read('a', { backwards: true })).toBe('@3');
  expect(await keys.append(['a=late'], { a: 2 })).toBe('VERSION_CONFLICT a@3');
  // An event without a value is no marker.
  expect(await keys.append(['a=new', 'b'], { a: 3 })).toBe('a@4 b@5');
  expect(await keys.read('a')).toBe('4:new @4');
  expect(await keys.read('b')).toBe('1:1 5:∅ @5');
});

test('after the stated time no file has the erased events, and all other events are whole', async () => {
  const keys = await KeysWorld.open('events', 1, SETTINGS);
  const { world } = keys.grpc;
  await shorten(world);
  const roll = () => world.broker.services.replicas.partition('k', 0).log.roll();
  await keys.append(['a=SECRET', 'b=1', 'a=SECRET'], {}, { id: 'first' });
  roll();
  await keys.append(['b=2', 'c']);
  roll();
  await world.produce([
    item(
      'k',
      0,
      keyedBatch(
        [
          ['a', 'SECRET'],
          ['b', '3'],
        ],
        { compression: 1 },
      ),
    ),
  ]);
  // The cleaner has passed these segments before the marker comes.
  await world.pass(1.5 * HOUR_MS);
  await keys.append(['a=SECRET']);
  await keys.erase('a');
  await keys.append(['a=new']);
  // The second batch of this topic is in the journal.
  await world.createTopic('other');
  for (const value of ['1', '2'])
    await world.produce([item('other', 0, keyedBatch([['x', value]]))]);
  expect(await secretFiles(world)).toContainEqual(expect.stringContaining('commit-journal'));
  const untouched = () =>
    world.run(world.machine.env.files.stat('/data/k-0/00000000000000000003.log'));
  const before = await untouched();
  await world.pass(1.5 * HOUR_MS);
  expect(await secretFiles(world)).toEqual([]);
  expect(await untouched()).toEqual(before);
  const rest = ['1:b=1', '3:b=2', '4:c=', '6:b=3', '8:a=', '9:a=new'];
  expect(await allRecords(world)).toEqual(rest);
  expect([await keys.read('a'), await keys.read('b')]).toEqual(['9:new @9', '1:1 3:2 6:3 @6']);
  await world.crashAndStart();
  await world.pass(2 * HOUR_MS);
  expect(await allRecords(world)).toEqual(rest);
  expect(await secretFiles(world)).toEqual([]);
});

test('after the stated time no file has a value that was deleted from a table', async () => {
  const keys = await KeysWorld.open('table', 1, SETTINGS);
  const { world } = keys.grpc;
  await shorten(world);
  await keys.append(['a=SECRET', 'b=1']);
  await keys.append(['a']);
  expect(await secretFiles(world)).not.toEqual([]);
  await world.pass(1.5 * HOUR_MS);
  expect(await secretFiles(world)).toEqual([]);
  expect([await keys.read('a'), await keys.read('b')]).toEqual(['@none', '1:1 @1']);
});

test.each([
  ['still has the events', 0.5 * HOUR_MS, false],
  ['has removed them', 2 * HOUR_MS, false],
  ['has rebuilt its index', 2 * HOUR_MS, true],
])(
  'repeats after an erasure get the same answers from a replica that %s',
  async (_, ms, rebuilds) => {
    const keys = await KeysWorld.open('events', 1, SETTINGS);
    const { world } = keys.grpc;
    await shorten(world);
    const ofErased = () => keys.append(['a=1'], {}, { id: 'one' });
    const ofBoth = () => keys.append(['b=1', 'a=2'], {}, { id: 'two' });
    await ofErased();
    await ofBoth();
    await keys.erase('a');
    // A client that has lost its answer must not bring the event back.
    expect(await ofErased()).toBe('duplicate a@0');
    await world.pass(ms);
    if (rebuilds) world.broker.services.replicas.partition('k', 0).log.keyIndex.tables.misled(0);
    const read = await keys.respond(keys.sendRead('a', { appendId: 'one' }));
    expect([read.version, read.appendVersion]).toEqual([3, undefined]);
    expect(await ofBoth()).toBe('duplicate b@1 a@2');
    expect([await ofErased(), await ofErased()]).toEqual(['a@4', 'duplicate a@4']);
  },
);

test.each(['runs on', 'restarts', 'has closed the segment'])(
  'a quiet log that begins with an empty batch removes erased events, if its node %s',
  async (fate) => {
    const keys = await KeysWorld.open('events', 1, SETTINGS);
    const { world } = keys.grpc;
    await shorten(world);
    const partition = world.broker.services.replicas.partition('k', 0);
    // The clean part is so large that only its age makes the rest due.
    await keys.append([`b=${'x'.repeat(5_000)}`]);
    await world.pass(2 * HOUR_MS);
    const { leaderEpoch } = partition;
    partition.append(emptyBatch({ baseOffset: 1, lastOffset: 1, leaderEpoch }), 'leader');
    if (fate === 'has closed the segment') partition.log.roll();
    expect(await keys.append(['a=SECRET'])).toBe('a@2');
    await keys.erase('a');
    if (fate === 'restarts') await world.crashAndStart();
    await world.pass(2 * HOUR_MS);
    expect(await secretFiles(world)).toEqual([]);
  },
);

test('a deleted value leaves the journal with the compaction, before the journal ages out', async () => {
  const keys = await KeysWorld.open('none', 1, { ...SETTINGS, 'log.cleaner.backoff.ms': '5s' });
  const { world } = keys.grpc;
  await shorten(world, { 'max.compaction.lag.ms': '10s', 'cleanup.policy': 'compact' });
  for (const value of ['SECRET', 'SECRET', null])
    await world.produce([item('k', 0, keyedBatch([['a', value]]))]);
  expect(await secretFiles(world)).toContainEqual(expect.stringContaining('commit-journal'));
  await world.pass(120_000);
  expect(await secretFiles(world)).toEqual([]);
});
