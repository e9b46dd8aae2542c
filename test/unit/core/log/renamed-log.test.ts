import { expect, test } from 'vitest';
import { hiddenName } from '../../../../src/base/model/hidden-name.ts';
import { offset, topicId } from '../../../../src/base/model/ids.ts';
import type { Log } from '../../../../src/core/log/log.ts';
import {
  epoch0,
  JOURNAL,
  keyedBatch,
  LogWorld,
  makeBatch,
  orders,
  ROOT,
  topicPartition,
} from './log-world.ts';

const newer = topicId('AAAAAAAAAAAAAAAAAAAAAg');
const HIDDEN = hiddenName('orders', orders);
const at = (topic: string) => ({ topic, partition: 0 });

/**
 * `orders-0` has the offsets from 3 to 20, in several segments. The last ones are only in the
 * journal.
 */
async function filled(seed: number, valueBytes = 500): Promise<LogWorld> {
  const world = new LogWorld(seed);
  world.config = { ...world.config, ...JOURNAL };
  await world.start();
  for (let tag = 0; tag < 20; tag++) {
    await world.appendDurably(makeBatch({ tag, valueBytes: tag < 18 ? valueBytes : 5 }));
    if (tag === 5) await world.run(world.log.advanceLogStart(offset(3)));
  }
  return world;
}

const rangeOf = (log: Log | undefined) =>
  log && [log.logStartOffset, log.logEndOffset, log.corruption];
const logsOf = ({ directory }: LogWorld, id: string) =>
  [...directory.logs()].filter((log) => log.topicId === id);

test.each(['power', 'process'] as const)(
  'a crash of the %s at any step of two renames leaves each log once, and whole',
  async (kind) => {
    let isDone = false;
    for (let steps = 0; !isDone; steps++) {
      const world = await filled(steps);
      const { directory, topicConfig, machine } = world;
      void directory.rename(topicPartition, orders, HIDDEN);
      const next = directory.openLog(topicPartition, newer, topicConfig);
      next.append(makeBatch(), epoch0, 'client');
      void directory.rename(at(HIDDEN), orders, 'old');
      const hasArrived = () => directory.log(at('old')) !== undefined && next.flushedOffset === 1;
      let left = steps;
      await machine.scheduler.run(() => left-- <= 0 || hasArrived());
      isDone = hasArrived();
      const acknowledged = next.flushedOffset;
      await world.crashAndOpen(kind);
      expect(logsOf(world, orders).map(rangeOf), `${steps} steps`).toEqual([[3, 20, null]]);
      expect(logsOf(world, newer)[0]?.logEndOffset ?? 0).toBeGreaterThanOrEqual(acknowledged);
      if (isDone) expect(steps).toBeGreaterThan(20);
    }
  },
);

test.each([500, 100_000])(
  'what a log of %i-byte records takes after its rename survives a power cut',
  async (valueBytes) => {
    const world = new LogWorld(1);
    world.topicConfig = { ...world.topicConfig, segmentBytes: 500_000 };
    world.config = { ...world.config, checkpointIntervalMs: 60_000 };
    await world.start();
    for (let tag = 0; tag < 12; tag++) await world.appendDurably(makeBatch({ tag, valueBytes }));
    const before = await world.readAll();
    await world.run(world.directory.rename(topicPartition, orders, HIDDEN));
    await world.run(world.directory.rename(at(HIDDEN), orders, 'orders'));
    await world.appendDurably(makeBatch());
    await world.crashAndOpen('power');
    expect([(await world.readAll()).slice(0, 12), world.log.logEndOffset]).toEqual([before, 13]);
  },
);

test('a log that is deleted on its way leaves nothing, and a stop on the way loses nothing', async () => {
  const [deleted, stopped] = [await filled(1), await filled(1)];
  for (const { directory } of [deleted, stopped])
    void directory.rename(topicPartition, orders, HIDDEN);
  await deleted.run(deleted.directory.delete(at(HIDDEN), orders));
  for (const world of [deleted, stopped]) await world.restartCleanly();
  expect(await deleted.run(deleted.env.files.list(ROOT))).toEqual([
    'arrival-times',
    'durable-marks',
  ]);
  expect(rangeOf(stopped.directory.log(at(HIDDEN)))).toEqual([3, 20, null]);
});

test('a log that is damaged still is under its new name', async () => {
  const world = await filled(1);
  await world.restartCleanly();
  const last = (await world.names()).findLast((name) => name.endsWith('.log'))!;
  await world.cutFile(last, 10);
  await world.crashAndOpen('power');
  await world.run(world.directory.rename(topicPartition, orders, HIDDEN));
  expect(world.directory.log(at(HIDDEN))!.corruption).not.toBeNull();
  await world.crashAndOpen('power');
  expect(world.directory.log(at(HIDDEN))!.corruption).not.toBeNull();
});

test('new logs that wait for their folders hold up no other log', async () => {
  const world = new LogWorld(1);
  await world.start();
  const { directory, topicConfig, machine } = world;
  const write = (topic: string, partition: number, id = orders): Log => {
    const log = directory.openLog({ topic, partition }, id, topicConfig);
    log.append(makeBatch(), epoch0, 'client');
    return log;
  };
  const partitions = [0, 1, 2];
  for (const partition of partitions) write('orders', partition);
  await world.settle(1_000);
  machine.disk.plan({ operation: 'rename', path: /orders-\d$/, delayMs: 60_000, times: 3 });
  const waiting = partitions.map((partition) => {
    void directory.rename({ topic: 'orders', partition }, orders, HIDDEN);
    return write('orders', partition, newer);
  });
  const other = write('other', 3, newer);
  const flushed = () => [...waiting, other].map(({ flushedOffset }) => flushedOffset);
  await world.settle(20_000);
  expect([flushed(), world.stalls]).toEqual([[0, 0, 0, 1], []]);
  await world.settle(200_000);
  expect(flushed()).toEqual([1, 1, 1, 1]);
});

/** A log of dead letters whose second record is in the journal. */
async function withSecret(): Promise<LogWorld> {
  const world = new LogWorld(1);
  world.config = { ...world.config, ...JOURNAL };
  world.topicConfig = { ...world.topicConfig, hasDeadLetters: true };
  await world.start();
  for (const value of ['kept', 'secret']) await world.appendDurably(keyedBatch([['k', value]]));
  expect(await journalHasSecret(world)).toBe(true);
  return world;
}

async function journalHasSecret(world: LogWorld): Promise<boolean> {
  const { files } = world.env;
  const names = await world.run(files.list(ROOT));
  for (const name of names.filter((each) => each.startsWith('commit-journal')))
    if (Buffer.from(await world.run(files.readFile(`${ROOT}/${name}`))).includes('secret'))
      return true;
  return false;
}

test('dead letters that are erased under a new name leave the journal, too', async () => {
  const world = await withSecret();
  const { directory } = world;
  await world.run(directory.rename(topicPartition, orders, HIDDEN));
  const log = directory.log(at(HIDDEN))!;
  log.commitTo(log.logEndOffset);
  expect(await world.run(directory.cleaner.removeRecords(log, async () => new Set([1])))).toBe(
    true,
  );
  expect(await journalHasSecret(world)).toBe(false);
});

test.each(['orders', HIDDEN])(
  'erasable records leave the journal when their replica is removed as %s',
  async (name) => {
    const world = await withSecret();
    if (name === HIDDEN) void world.directory.rename(topicPartition, orders, HIDDEN);
    await world.run(world.directory.delete(at(name), orders));
    expect(await journalHasSecret(world)).toBe(false);
  },
);
