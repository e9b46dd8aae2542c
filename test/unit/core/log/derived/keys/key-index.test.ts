import { expect, test } from 'vitest';
import { replaceFile } from '../../../../../../src/base/env/replace-file.ts';
import { FOLDER, keyedBatch, LogWorld, ROOT } from '../../log-world.ts';

async function open(topicConfig = {}): Promise<LogWorld> {
  const world = new LogWorld(1);
  world.config = { ...world.config, keyMemtableEntries: 2, cleanerBackoffMs: 300 };
  world.topicConfig = { ...world.topicConfig, keyIndex: 'events', ...topicConfig };
  await world.start();
  return world;
}

const appendPair = (world: LogWorld) =>
  world.appendDurably(
    keyedBatch([
      ['a', '1'],
      ['b', '1'],
    ]),
  );
const keyFiles = async (world: LogWorld) =>
  (await world.names()).filter((name) => name.includes('.keys'));

const gauges = async (world: LogWorld): Promise<string[]> =>
  (await world.metrics.expose()).match(/(?<=^varve_log_key_index).*/gm);

test('writes no file for records above the high watermark, and takes no more than eight memtables meanwhile', async () => {
  const world = await open();
  for (let at = 0; at < 10; at++) await appendPair(world);
  await world.settle(1_000);
  expect(await keyFiles(world)).toEqual([]);
  expect(await gauges(world)).toEqual(['es_loading 1', '_entries 16', '_files 0']);
  expect(world.log.keyIndex.current).toBeUndefined();
  world.log.commitTo(world.log.logEndOffset);
  await world.settle(1_000);
  expect(await gauges(world)).toEqual(['es_loading 0', '_entries 20', '_files 4']);
  expect(await keyFiles(world)).toHaveLength(4);
});

test('a file that cannot be written is reported, the log goes on, and the index tries again', async () => {
  const world = await open();
  world.machine.disk.plan({ operation: 'write', path: /\.keys\.tmp$/, code: 'ENOSPC', times: 1 });
  await appendPair(world);
  world.log.commitTo(world.log.logEndOffset);
  await world.settle(1_000);
  expect(world.reports.filter(({ level }) => level === 'error')).toMatchObject([
    { message: 'the key index has failed, and loads again' },
  ]);
  expect([await keyFiles(world), world.failures]).toEqual([[], []]);
  await appendPair(world);
  await world.settle(6_000);
  expect(world.log.keyIndex.current.entryCount).toBe(4);
  expect(await keyFiles(world)).toHaveLength(1);
});

test('a log that is deleted while its index writes leaves no folder', async () => {
  const world = await open();
  world.machine.disk.plan({ operation: 'sync', path: /\.keys\.tmp$/, delayMs: 2_000, times: 1 });
  await appendPair(world);
  const { log } = world;
  log.commitTo(log.logEndOffset);
  await world.settle(500);
  expect(await keyFiles(world)).toEqual([expect.stringMatching(/tmp$/)]);
  await world.run(world.directory.delete(log.topicPartition, log.topicId));
  await world.settle(5_000);
  const names = await world.run(world.env.files.list(ROOT));
  expect(names.filter((name) => name.startsWith('orders'))).toEqual([]);
  expect(world.reports.filter(({ level }) => level === 'error')).toEqual([]);
});

test.each([
  ['keeps', 'lookup', 1],
  ['removes', 'none', 0],
])('a start %s the files if key.index is %s by then', async (_, keyIndex, count) => {
  const world = await open();
  await appendPair(world);
  world.log.commitTo(world.log.logEndOffset);
  await world.settle(1_000);
  expect(await keyFiles(world)).toHaveLength(1);
  world.topicConfig = { ...world.topicConfig, keyIndex };
  await world.restartCleanly();
  expect(await keyFiles(world)).toHaveLength(count);
});

/** The pointer to the newest record of a key, or -1; undefined if the index must load again. */
async function newest(world: LogWorld, key: string) {
  const tables = world.log.keyIndex.current;
  const lookUp = await world.run(tables.lookUp([tables.hashOfKey(Buffer.from(key))]));
  return lookUp()?.[0];
}

async function commit(world: LogWorld): Promise<void> {
  world.log.roll();
  world.log.commitTo(world.log.logEndOffset);
  await world.settle(1_000);
}

test('a damaged block gives no result, and its file is built again', async () => {
  const world = await open();
  await appendPair(world);
  const pointer = await newest(world, 'b');
  await commit(world);
  await world.flip((await keyFiles(world))[0], 0);
  expect(await newest(world, 'b')).toBeUndefined();
  await world.settle(6_000);
  expect(await newest(world, 'b')).toBe(pointer);
});

test('a key stays deleted if its tombstone is compacted and its newer file is lost', async () => {
  const compacted = { cleanupPolicy: ['compact'], deleteRetentionMs: 0, minCleanableDirtyRatio: 0 };
  const world = await open({ keyIndex: 'table', ...compacted });
  await appendPair(world);
  await commit(world);
  const [first] = await keyFiles(world);
  const older = await world.run(world.env.files.readFile(`${FOLDER}/${first}`));
  for (const record of [
    ['a', null],
    ['c', '1'],
    ['d', '1'],
  ]) {
    await world.appendDurably(keyedBatch([record]));
    await commit(world);
  }
  expect(world.log.tombstonesFrom).toBeGreaterThan(2);
  for (const name of await keyFiles(world)) await world.remove(name);
  await world.run(replaceFile(world.env.files, FOLDER, first, older));
  await world.restartCleanly();
  await world.settle(1_000);
  expect(await newest(world, 'a')).toBe(-1);
});
