import { expect, test } from 'vitest';
import { leaderEpoch, offset } from '../../../../../src/base/model/ids.ts';
import type { DerivedKind } from '../../../../../src/core/log/derived/derived-state.ts';
import { DerivedStates } from '../../../../../src/core/log/derived/derived-states.ts';
import { BatchView } from '../../../../../src/core/records/batch-view.ts';
import { FOLDER, LogWorld, makeBatch } from '../log-world.ts';

/** A state that lists the offsets of its batches, and whose snapshot is at `savedAt`. */
const kindOf = (suffix: `.${string}`, savedAt: number): DerivedKind =>
  class {
    static readonly decoders = { [suffix]: () => {} };
    readonly offsets: number[] = [];
    apply = (batch: BatchView) => this.offsets.push(batch.baseOffset);
    snapshot = () => [{ suffix, offsets: [...this.offsets] }];
    load = async () => ({ from: offset(savedAt), isWhole: savedAt > 1 });
    truncate = async () => {};
  };

function batchAt(at: number): BatchView {
  const batch = new BatchView(makeBatch({ count: 1 }), 0);
  batch.assignOffset(offset(at), leaderEpoch(0));
  return batch;
}

test('states whose snapshots differ in age each get the batches that they lack', async () => {
  const states = new DerivedStates({}, [kindOf('.old', 1), kindOf('.new', 3)]);
  const replay = await states.load({ from: offset(0), to: offset(4) });
  expect(replay).toMatchObject({ from: 1, isWhole: false });
  for (const at of [0, 1]) replay.apply(batchAt(at), 0);
  // The newer state already holds offset 2, so it has no snapshot for the offset before it.
  expect(replay.snapshot(offset(2))).toEqual([{ suffix: '.old', offsets: [1] }]);
  for (const at of [2, 3]) replay.apply(batchAt(at), 0);
  expect(states.snapshot()).toEqual([
    { suffix: '.old', offsets: [1, 2, 3] },
    { suffix: '.new', offsets: [3] },
  ]);
});

test('recovery removes a snapshot beyond the end, and leaves a file of no known kind alone', async () => {
  const world = new LogWorld(1);
  await world.start();
  await world.appendDurably(makeBatch());
  await world.run(world.directory.close());
  const { files } = world.env;
  const names = ['producers', 'txt'].map((suffix) => `00000000000000000099.${suffix}`);
  for (const name of names) {
    await world.run(files.open(`${FOLDER}/${name}`, 'create').then((file) => file.close()));
  }
  await world.start();
  const left = await world.run(files.list(FOLDER));
  expect(names.map((name) => left.includes(name))).toEqual([false, true]);
});
