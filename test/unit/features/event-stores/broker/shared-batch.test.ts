import { expect, test, vi } from 'vitest';
import { METADATA_VERSION } from '../../../../../src/base/model/features.ts';
import { offset } from '../../../../../src/base/model/ids.ts';
import { splitBatches } from '../../../../../src/core/records/validate-batch.ts';
import { positionOf } from '../../../../../src/tools/operations/stores/copied-batch.ts';
import { BrokerWorld, item } from '../../../core/broker/broker-world.ts';
import { keyedBatch } from '../../../core/log/log-world.ts';

async function storeWorld(configs = {}, settings = {}) {
  const world = await BrokerWorld.open(settings);
  await world.createTopic('k', 1, { 'key.index': 'events', 'allowed.writes': 'all', ...configs });
  const partition = () => world.broker.services.replicas.partition('k', 0);
  let count = 0;
  /** Records are `key=value`. It expects the first key to be new. */
  const append = (given: string, more = {}) => {
    const records = given.split(' ').map((record) => {
      const [key, value] = record.split('=').map((part) => Buffer.from(part));
      return { key, value, headers: [] };
    });
    const place = { topic: 'k', topicId: '', partition: 0, timeoutMs: 0 };
    const conditions = [{ key: records[0].key }];
    return world.useCases
      .appendToKeys({ ...place, id: `id${count++}`, records, conditions, ...more })
      .then(
        ({ conflicts: [conflict], duplicate, endOffset }) =>
          conflict
            ? `conflict @${conflict.version}`
            : `${duplicate ? 'again ' : ''}@${endOffset - 1}`,
        ({ error }) => error.name,
      );
  };
  const batches = async () => {
    const { log } = partition();
    const read = await world.run(Promise.resolve(log.read(offset(0), 1e6, log.logEndOffset)));
    return read.batches.flatMap(splitBatches);
  };
  await world.run(
    world.useCases.readKey({
      topic: 'k',
      topicId: '',
      partition: 0,
      key: Buffer.from('a'),
      appendId: '',
      limit: 0,
    }),
  );
  return {
    world,
    partition,
    append,
    batches,
    all: (...appends: Promise<string>[]) => world.run(Promise.all(appends)),
    sizes: async () => (await batches()).map(({ recordCount }) => recordCount),
  };
}

test('small appends of one turn share a batch, which readers split and no copy takes for its own', async () => {
  const { all, append, batches } = await storeWorld();
  expect(await all(append('a=1'), append('b=1 b=2'), append('c=1'))).toEqual(['@0', '@2', '@3']);
  await all(append('d=1'));
  const told = (await batches()).map((one) => [
    one.recordCount,
    one.timestampType,
    positionOf(one),
  ]);
  expect(told).toEqual([
    [4, 'create', undefined],
    [1, 'append', undefined],
  ]);
});

test('a shared batch stays small', async () => {
  const { all, append, batches } = await storeWorld();
  await all(...Array.from({ length: 100 }, (_, at) => append(`k${at}=${'x'.repeat(200)}`)));
  const sizes = (await batches()).map(({ sizeInBytes }) => sizeInBytes);
  expect([sizes.length, Math.max(...sizes) < 4_500]).toEqual([6, true]);
});

test.each([
  ['has no id', 'events', 'x=1', { id: '' }],
  ['has several keys', 'events', 'x=1 y=1', {}],
  ['has several values of a table', 'table', 'x=1 x=2', {}],
  ['depends on another key', 'events', 'x=1', { conditions: [{ key: Buffer.from('y') }] }],
  ['is large', 'events', `x=${'x'.repeat(3_000)}`, {}],
])('an append that %s has a batch of its own, in its place', async (_, kind, records, more) => {
  const { all, append, sizes } = await storeWorld({ 'key.index': kind });
  await all(append('a=1'), append('b=1'), append(records, more), append('c=1'), append('d=1'));
  expect(await sizes()).toEqual([2, records.split(' ').length, 2]);
});

test('at the level of 0.5.0 each append has a batch of its own', async () => {
  const { world, all, append, sizes } = await storeWorld();
  const { replicas } = world.broker.services;
  const image = { ...replicas.image, features: new Map([[METADATA_VERSION, 8]]) };
  using _ = vi.spyOn(replicas, 'image', 'get').mockReturnValue(image);
  await all(append('a=1'), append('b=1'));
  expect(await sizes()).toEqual([1, 1]);
});

test('conditions and ids count the appends that still wait for their batch', async () => {
  const { all, append } = await storeWorld();
  const outcomes = await all(
    append('a=1'),
    append('a=2'),
    append('b=1', { id: 'b', conditions: [] }),
    append('b=1', { id: 'b', conditions: [] }),
    append('c=1'),
    append('d=1', { conditions: [{ key: Buffer.from('c') }] }),
  );
  expect(outcomes).toEqual(['@0', 'conflict @0', '@1', 'again @1', '@2', 'conflict @2']);
});

test('appends are checked again if a plain producer has written before their batch', async () => {
  const { world, all, append } = await storeWorld();
  const appends = [append('a=1'), append('b=1')];
  await world.produce([item('k', 0, keyedBatch([['a', 'plain']]))]);
  expect(await all(...appends)).toEqual(['conflict @0', '@1']);
});

test('an append that the log refuses fails alone', async () => {
  const { all, append } = await storeWorld({ 'max.message.bytes': '200' });
  const outcomes = await all(append('a=1'), append(`b=${'x'.repeat(300)}`), append('c=1'));
  expect(outcomes).toEqual(['@0', 'MESSAGE_TOO_LARGE', '@1']);
});

test('each append waits for the commit of its batch with its own deadline', async () => {
  const { world, all, append, sizes } = await storeWorld();
  world.stallDisk(3_000);
  const outcomes = await all(
    append('a=1', { timeoutMs: 500 }),
    append('b=1'),
    append('c=1', { timeoutMs: 500 }),
    append('d=1 e=1', { timeoutMs: 500 }),
  );
  expect(outcomes).toEqual(['REQUEST_TIMED_OUT', '@1', 'REQUEST_TIMED_OUT', 'REQUEST_TIMED_OUT']);
  expect(await sizes()).toEqual([3, 2]);
});

test('after a power cut a repeat gets the result of its own part of a batch', async () => {
  const { world, all, append } = await storeWorld();
  const three = () =>
    all(append('a=1', { id: 'a' }), append('b=1 b=2', { id: 'b' }), append('c=1', { id: 'c' }));
  await three();
  await world.crashAndStart();
  expect(await three()).toEqual(['again @0', 'again @2', 'again @3']);
});

test('a repeat is recognized when its key and its id are only in files', async () => {
  const { world, partition, all, append } = await storeWorld(
    {},
    { 'log.key.index.memtable.entries': '4' },
  );
  const round = () =>
    all(
      ...Array.from({ length: 12 }, (_, at) => append(`k${at}=1`, { id: 'one', conditions: [] })),
    );
  const first = await round();
  await world.pass(2_000);
  expect(partition().log.keyIndex.current.files).not.toEqual([]);
  expect(await round()).toEqual(first.map((outcome) => `again ${outcome}`));
});
