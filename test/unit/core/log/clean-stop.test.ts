import { expect, test } from 'vitest';
import { offset } from '../../../../src/base/model/ids.ts';
import { LogWorld, makeBatch, orders, topicPartition } from './log-world.ts';

test('a damaged snapshot of producers is made anew by the next clean stop, also if nothing else has changed', async () => {
  const world = new LogWorld(1);
  await world.start();
  for (let i = 0; i < 3; i++) {
    await world.appendDurably(makeBatch({ producer: { id: 7, epoch: 0, baseSequence: i } }));
  }
  world.log.roll();
  // No record is left, and no older snapshot.
  await world.run(world.log.advanceLogStart(offset(3)));
  await world.run(world.directory.close());
  await world.flip('00000000000000000003.producers', 20);
  await world.open();
  const told = () => world.reports.filter(({ level }) => level === 'warn').length;
  expect([told(), [...world.log.producers].length]).toEqual([1, 1]);
  await world.restartCleanly();
  expect([told(), [...world.log.producers].length]).toEqual([1, 1]);
});

const changes = [
  ['an append', (world) => world.appendDurably(makeBatch())],
  ['a raised start', (world) => world.run(world.log.advanceLogStart(offset(2)))],
  ['a cut', (world) => world.run(world.log.truncateTo(offset(2)))],
  ['a new beginning', (world) => world.run(world.log.truncateFullyAndStartAt(offset(3)))],
  ['a new segment', (world) => world.log.roll()],
  ['a leader epoch', (world) => world.log.beginLeaderEpoch(4)],
  [
    'a cut and an append of the same size',
    async (world) => {
      await world.run(world.log.truncateTo(offset(2)));
      await world.appendDurably(makeBatch({ producer: { id: 9, epoch: 0, baseSequence: 0 } }));
    },
  ],
  [
    'a log made anew',
    async (world) => {
      await world.run(world.directory.delete(topicPartition, orders));
      await world.appendDurably(makeBatch({ tag: 1 }));
    },
  ],
];

const shapeOf = async (world) => ({
  range: [world.log.logStartOffset, world.log.logEndOffset],
  segments: world.log.segmentCount,
  epochs: world.log.leaderEpochs.entries,
  producers: [...world.log.producers].map(({ id }) => id),
  records: await world.readAll(),
});

test.each(changes)('%s after a clean start is there after the next one', async (_, change) => {
  const world = new LogWorld(1);
  await world.start();
  for (let i = 0; i < 3; i++) {
    await world.appendDurably(makeBatch({ producer: { id: 7, epoch: 0, baseSequence: i } }));
  }
  await world.restartCleanly();
  await change(world);
  const before = await shapeOf(world);
  await world.restartCleanly();
  expect(await shapeOf(world)).toEqual(before);
  await world.restartCleanly();
  expect(await shapeOf(world)).toEqual(before);
  expect(world.reports.filter(({ level }) => level === 'warn')).toEqual([]);
  // Nothing had to be recovered.
  expect(world.reports.filter(({ message }) => message === 'recovering a log')).toEqual([]);
});

test('a log that has not changed since a clean start is not written again by the next stop', async () => {
  const world = new LogWorld(1);
  await world.start();
  await world.appendDurably(makeBatch());
  await world.restartCleanly();
  expect(world.log.logEndOffset).toBe(1);
  world.machine.disk.plan({ operation: 'sync', path: /orders-0/, isStuck: true });
  await world.restartCleanly();
  expect(await world.readAll()).toHaveLength(1);
});
