import { expect, test } from 'vitest';
import { BatchBuilder } from '../../../../../src/core/records/batch-builder.ts';
import { readRecords } from '../../../../../src/features/event-stores/broker/stored-records.ts';

/** Reads every `step`th offset of 8,000, which lie in batches of `size`. */
async function read(size: number, step: number, isBackwards: boolean) {
  const told = { reads: 0, mostAtOnce: 0 };
  let atOnce = 0;
  const partition = {
    async read(from: number) {
      told.reads++;
      told.mostAtOnce = Math.max(told.mostAtOnce, ++atOnce);
      await new Promise(setImmediate);
      atOnce--;
      const builder = new BatchBuilder({ compression: 0 });
      for (let at = 0; at < size; at++)
        builder.append({ key: Buffer.from('k'), value: null, timestampMs: 1 });
      return { ok: true, batches: [builder.build(from - (from % size))] };
    },
  };
  const offsets = Array.from({ length: 8_000 / step }, (_, at) => at * step);
  if (isBackwards) offsets.reverse();
  expect((await readRecords(partition, offsets)).records.map(({ offset }) => offset)).toEqual(
    offsets,
  );
  return told;
}

test.each([false, true])(
  'a batch is read once, and distant ones at the same time (backwards: %s)',
  async (isBackwards) => {
    expect(await read(2_000, 100, isBackwards)).toEqual({ reads: 4, mostAtOnce: 1 });
    expect(await read(10, 100, isBackwards)).toEqual({ reads: 80, mostAtOnce: 16 });
  },
);
