import { expect, test } from 'vitest';
import { BatchBuilder } from '../../../../../src/core/records/batch-builder.ts';
import { buildTransactionMarker } from '../../../../../src/core/records/control-batch.ts';
import { item } from '../../../core/broker/broker-world.ts';
import { keyedBatch, makeBatch } from '../../../core/log/log-world.ts';
import { KeysWorld } from './keys-world.ts';

const SETTINGS = {
  'log.key.index.memtable.entries': '4',
  'log.retention.check.interval.ms': '1s',
  'log.cleaner.backoff.ms': '1s',
};

async function open(partitions = 1) {
  const keys = await KeysWorld.open('none', partitions, SETTINGS);
  const { world } = keys.grpc;
  const set = (configs) =>
    world.run(world.useCases.alterTopicConfigs([{ name: 'k', set: configs, unset: [] }], false));
  const produce = (partition, ...records) =>
    world.produce([item('k', partition, keyedBatch(records))]);
  const keyFiles = async () =>
    (await world.run(world.machine.env.files.list('/data/k-0'))).filter((name) =>
      name.endsWith('.keys'),
    );
  return {
    keys,
    world,
    set,
    produce,
    keyFiles,
    log: () => world.broker.services.replicas.partition('k', 0).log,
  };
}

test('an ordinary topic gets an index at any time, with keys in any partition or none, and loses it again', async () => {
  const { keys, world, set, produce, keyFiles } = await open(2);
  for (const value of 'vwxyz') await produce(0, ['a', value], ['b', value]);
  expect(await keys.read('a')).toContain('has no key index');
  await set({ 'key.index': 'lookup' });
  await produce(1, ['a', 'other']);
  expect((await world.produce([item('k', 0, makeBatch())]))[0].baseOffset).toBe(10);
  expect(await keys.read('a', { backwards: true, limit: 2 })).toBe('8:z 6:y … @none');
  expect(await keys.read('a', { partition: 1 })).toBe('0:other @none');
  expect(await keys.append(['a=1'])).toContain('its keys have no versions');
  await world.pass(500);
  expect(await keyFiles()).not.toEqual([]);
  await set({ 'key.index': 'none' });
  await set({ 'key.index': 'lookup' });
  expect(await keys.read('b')).toBe('1:v 3:w 5:x 7:y 9:z @none');
  await set({ 'key.index': 'none' });
  await world.pass(500);
  expect(await keyFiles()).toEqual([]);
  expect(world.lines.filter(({ level }) => level === 'error')).toEqual([]);
});

test('records that are deleted are not found, and their files go, too', async () => {
  const { keys, world, set, produce, keyFiles } = await open();
  await set({ 'key.index': 'lookup' });
  for (const value of 'xyz') await produce(0, ['a', value], ['b', ''], ['c', ''], ['d', '']);
  await world.pass(500);
  expect(await keyFiles()).toHaveLength(3);
  await world.run(world.useCases.deleteRecords('k', 0, 5));
  expect(await keys.read('a')).toBe('8:z @none');
  await world.pass(2_000);
  expect(await keyFiles()).toHaveLength(2);
});

test('a page of records that compaction has removed does not end a search', async () => {
  const { keys, world, set, produce, log } = await open();
  await set({ 'key.index': 'lookup', 'cleanup.policy': 'compact' });
  await produce(0, ['a', 'x'], ['a', 'y'], ['a', 'z']);
  log().roll();
  await world.pass(5_000);
  expect(log().compactedTo).toBe(3);
  expect(await keys.read('a', { limit: 1 })).toBe('2:z @none');
  expect(await keys.read('a', { backwards: true, before: 2, limit: 1 })).toBe('@none');
});

test('a merge keeps a committed value behind an aborted one, and drops what compaction took', async () => {
  const { keys, world, set, produce, log } = await open();
  await set({ 'key.index': 'lookup', 'cleanup.policy': 'compact' });
  await produce(0, ['a', 'old'], ['a', 'committed']);
  const partition = world.broker.services.replicas.partition('k', 0);
  const producer = { id: 7, epoch: 0, baseSequence: 0 };
  const aborted = new BatchBuilder({ compression: 0, producer, isTransactional: true });
  aborted.append({ key: Buffer.from('a'), value: Buffer.from('aborted'), timestampMs: 1_000 });
  partition.append(aborted.build(), 'transaction');
  const marker = { type: 'abort', producerId: 7, producerEpoch: 0, coordinatorEpoch: 0 };
  partition.append(buildTransactionMarker({ ...marker, timestampMs: 1_000 }), 'coordinator');
  for (const key of 'bcde') {
    await produce(0, [key, '']);
    log().roll();
    await world.pass(5_000);
  }
  expect(await keys.read('a')).toBe('1:committed @none');
  expect([log().logEndOffset, log().keyIndex.tables.entryCount]).toEqual([8, 5]);
});
