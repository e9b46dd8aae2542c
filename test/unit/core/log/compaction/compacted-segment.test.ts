import { beforeEach, expect, test } from 'vitest';
import { leaderEpoch, offset } from '../../../../../src/base/model/ids.ts';
import { CompactedSegment } from '../../../../../src/core/log/compaction/compacted-segment.ts';
import { BatchView } from '../../../../../src/core/records/batch-view.ts';
import { keyedBatch, LogWorld } from '../log-world.ts';

let world: LogWorld;
let segment: CompactedSegment;

beforeEach(async () => {
  world = new LogWorld(3);
  const file = await world.run(world.env.files.open('new', 'create'));
  segment = new CompactedSegment(offset(10), file, 0);
});

function batch(baseOffset: number, epoch = 1): BatchView {
  const view = new BatchView(
    keyedBatch([
      ['a', '1'],
      ['b', '2'],
    ]),
    0,
  );
  view.assignOffset(offset(baseOffset), leaderEpoch(epoch));
  return view;
}

const keep = (view: BatchView) => segment.add(view, { bytes: view.bytes, latestMs: 1000 });

async function written(): Promise<number[][]> {
  await world.run(segment.finish());
  const bytes = await world.run(world.env.files.readFile('new'));
  expect(bytes).toHaveLength(segment.sizeInBytes);
  const found: number[][] = [];
  for (let at = 0; at < bytes.length;) {
    const view = new BatchView(bytes, at);
    found.push([view.baseOffset, view.lastOffset, view.leaderEpoch, view.recordCount]);
    at += view.sizeInBytes;
  }
  return found;
}

test('what is left as it is counts as no change', async () => {
  keep(batch(10));
  keep(batch(12));
  expect(await written()).toEqual([
    [10, 11, 1, 2],
    [12, 13, 1, 2],
  ]);
  expect(segment.isChanged).toBe(false);
});

test('a run of removed batches becomes one for each leader epoch, also across writes', async () => {
  segment.add(batch(10), null);
  await world.run(segment.write());
  segment.add(batch(12), null);
  segment.add(batch(14, 2), null);
  keep(batch(16, 2));
  segment.add(batch(18, 2), null);
  expect(await written()).toEqual([
    [10, 13, 1, 0],
    [14, 15, 2, 0],
    [16, 17, 2, 2],
    [18, 19, 2, 0],
  ]);
  expect(segment.isChanged).toBe(true);
});

test('the indexes lead to the batches as they are written', async () => {
  segment.add(batch(10), null);
  keep(batch(12));
  keep(batch(14));
  await written();
  const { offsets, times } = segment.indexes;
  expect([offsets.offsetAt(0), offsets.positionAt(0)]).toEqual([13, 61]);
  expect([times.offsetAt(0), times.timestampAt(0)]).toEqual([13, 1000]);
});
