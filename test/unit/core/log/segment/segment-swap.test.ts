import { beforeEach, expect, test } from 'vitest';
import { offset } from '../../../../../src/base/model/ids.ts';
import { swapName } from '../../../../../src/core/log/format/file-names.ts';
import { SegmentIndexes } from '../../../../../src/core/log/format/segment-indexes.ts';
import { readBatches } from '../../../../../src/core/log/recovery/inspect.ts';
import { Segment } from '../../../../../src/core/log/segment/segment.ts';
import {
  commitSwap,
  finishSwap,
  recoverSwaps,
  temporaryName,
} from '../../../../../src/core/log/segment/segment-swap.ts';
import { FOLDER, keyedBatch, LogWorld, recordsIn } from '../log-world.ts';

const range = { from: offset(0), to: offset(2) };
let world: LogWorld;

/**
 * Three segments of one record each, and a new file for the first two that has the second record.
 */
beforeEach(async () => {
  world = new LogWorld(3);
  await world.start();
  for (let at = 0; at < 3; at++) {
    if (at > 0) world.log.roll();
    await world.appendDurably(keyedBatch([[`k${at}`, 'x']]));
  }
  const { files } = world.env;
  const merged = await world.run(files.open(`${FOLDER}/${temporaryName(range.from)}`, 'create'));
  const [first, second] = await world.readAll();
  await world.run(merged.write(0, [first!, second!]));
  await world.run(merged.sync());
  await world.run(merged.close());
});

const logs = async () => (await world.names()).filter((name) => /log|swap/.test(name));

test('a committed swap is finished at the next start, and one that was not is undone', async () => {
  await world.crashAndOpen('power');
  expect(await logs()).toHaveLength(3);
  const file = await world.run(
    world.env.files.open(`${FOLDER}/${temporaryName(range.from)}`, 'create'),
  );
  const batches = await world.readAll();
  await world.run(file.write(0, batches.slice(0, 2)));
  await world.run(file.sync());
  await world.run(commitSwap(world.env.files, FOLDER, range));
  expect(await logs()).toContain(swapName(range));
  await world.crashAndOpen('power');
  expect(await logs()).toEqual(['00000000000000000000.log', '00000000000000000002.log']);
  expect(recordsIn(await world.readAll())).toEqual(['0:k0=x', '1:k1=x', '2:k2=x']);
});

test('what a swap replaces goes with all its files, and nothing else', async () => {
  const { files } = world.env;
  const before = await world.names();
  await world.run(commitSwap(files, FOLDER, range));
  await world.run(finishSwap(files, FOLDER, range, new SegmentIndexes(offset(0))));
  const gone = before.filter((name) => name.startsWith('00000000000000000001.'));
  expect(gone.length).toBeGreaterThan(3);
  const kept = before.filter((name) => !gone.includes(name) && !name.endsWith('.tmp'));
  expect((await world.names()).toSorted()).toEqual(kept.toSorted());
});

test('indexes are made anew for the new segment', async () => {
  const { files } = world.env;
  await world.run(commitSwap(files, FOLDER, range));
  await world.run(recoverSwaps(files, FOLDER, 0));
  const segment = new Segment(FOLDER, offset(0));
  expect(await world.run(files.readFile(segment.path('.index')))).toHaveLength(8);
  await world.run(recoverSwaps(files, FOLDER, 0));
});

test.for([0, 1])('a later swap wins over the lost last rename of segment %i', async (from) => {
  const { files } = world.env;
  const earlier = swapName({ from, to: from + 1 });
  await world.run(files.rename(new Segment(FOLDER, from).path('.log'), `${FOLDER}/${earlier}`));
  await world.run(commitSwap(files, FOLDER, range));
  const inspected = await world.run(Array.fromAsync(readBatches(files, FOLDER)));
  await world.crashAndOpen('power');
  expect(await logs()).toEqual(['00000000000000000000.log', '00000000000000000002.log']);
  expect(recordsIn(await world.readAll())).toEqual(['0:k0=x', '1:k1=x', '2:k2=x']);
  expect(inspected.map(({ file }) => file)).not.toContain(earlier);
});
