// Orders of events that the seeds of the simulations and properties rarely draw.
import { expect, test } from 'vitest';
import { offset, producerId } from '../../../../src/base/model/ids.ts';
import { swapName } from '../../../../src/core/log/format/file-names.ts';
import { commitSwap, temporaryName } from '../../../../src/core/log/segment/segment-swap.ts';
import { nothingArrives } from '../../../simulation/env/fate.ts';
import { FOLDER, LogWorld, makeBatch } from './log-world.ts';

async function started(config = {}): Promise<LogWorld> {
  const world = new LogWorld(1);
  world.topicConfig = { ...world.topicConfig, ...config };
  await world.start();
  return world;
}

function loseAllUnsynced(world: LogWorld): void {
  world.machine.crash('power', nothingArrives);
  world.env = world.machine.restart();
}

test('a truncation removes the producer snapshots above the new end', async () => {
  const world = await started();
  for (const baseSequence of [0, 1, 2])
    await world.appendDurably(
      makeBatch({ producer: { id: producerId(1), epoch: 0, baseSequence } }),
    );
  world.highWatermark = () => 0;
  await world.restartCleanly();
  const snapshots = async () => (await world.names()).filter((name) => /3\.producers$/.test(name));
  expect(await snapshots()).toHaveLength(1);
  await world.run(world.log.truncateTo(offset(1)));
  expect(await snapshots()).toEqual([]);
});

test('a log without fsyncs reaches beyond its raised start after a power cut', async () => {
  const world = await started({ durability: 'replicated' });
  await world.appendDurably(makeBatch({ count: 5 }));
  await world.run(world.log.advanceLogStart(offset(3)));
  loseAllUnsynced(world);
  await world.open();
  expect([world.log.logStartOffset, world.log.logEndOffset]).toEqual([3, 5]);
});

test('a committed swap of segments outlasts a power cut', async () => {
  const world = await started();
  await world.appendDurably(makeBatch());
  const { files } = world.env;
  const range = { from: offset(0), to: offset(1) };
  const file = await world.run(files.open(`${FOLDER}/${temporaryName(range.from)}`, 'create'));
  await world.run(file.sync());
  await world.run(file.close());
  await world.run(commitSwap(files, FOLDER, range));
  loseAllUnsynced(world);
  expect(await world.names()).toContain(swapName(range));
});
