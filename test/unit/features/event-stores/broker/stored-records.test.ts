import { expect, test } from 'vitest';
import { BatchBuilder } from '../../../../../src/core/records/batch-builder.ts';
import { readRecords } from '../../../../../src/features/event-stores/broker/stored-records.ts';

/** Reads every `step`th offset of 8,000, which lie in batches of `size`. */
async function read(
  size: number,
  step: number,
  isBackwards: boolean,
  valueBytes: (offset: number) => number | undefined,
) {
  const told = { reads: 0, mostAtOnce: 0 };
  let atOnce = 0;
  const batchAt = (base: number) => {
    const builder = new BatchBuilder({ compression: 0 });
    if (valueBytes(base) === undefined) return [];
    const record = {
      key: Buffer.from('k'),
      value: new Uint8Array(valueBytes(base)),
      timestampMs: 1,
    };
    for (let at = 0; at < size; at++) builder.append(record);
    return [builder.build(base)];
  };
  const partition = {
    async read(from: number, { maxBytes }) {
      told.reads++;
      told.mostAtOnce = Math.max(told.mostAtOnce, ++atOnce);
      await new Promise(setImmediate);
      atOnce--;
      const read = { ok: true, batches: [], bytes: 0, nextOffset: from - (from % size) };
      for (; read.nextOffset < 8_000; read.nextOffset += size)
        for (const batch of batchAt(read.nextOffset)) {
          if (read.bytes > 0 && read.bytes + batch.length > maxBytes) return read;
          read.batches.push(batch);
          read.bytes += batch.length;
        }
      return read;
    },
  };
  const offsets = Array.from({ length: 8_000 / step }, (_, at) => at * step);
  if (isBackwards) offsets.reverse();
  expect((await readRecords(partition, offsets)).records.map(({ offset }) => offset)).toEqual(
    offsets.filter((at) => valueBytes(at - (at % size)) !== undefined),
  );
  return told;
}

test.each([false, true])(
  'a batch is read once, and distant ones at the same time (backwards: %s)',
  async (isBackwards) => {
    expect(await read(2_000, 100, isBackwards, () => 50)).toEqual({ reads: 4, mostAtOnce: 1 });
    expect(await read(10, 100, isBackwards, () => 500)).toEqual({ reads: 80, mostAtOnce: 16 });
  },
);

test.each([false, true])('near records share a read (backwards: %s)', async (isBackwards) => {
  expect((await read(10, 100, isBackwards, () => 30)).reads).toBeLessThan(8);
  const withGap = (at: number) => (at >= 1_000 && at < 7_000 ? undefined : 30);
  expect((await read(10, 100, isBackwards, withGap)).reads).toBeLessThan(8);
});

test.each([false, true])(
  'no guess of sizes loses a record (backwards: %s)',
  async (isBackwards) => {
    const uneven = (at: number) => (at < 500 || at >= 7_500 ? 0 : 2_000);
    expect((await read(10, 100, isBackwards, uneven)).reads).toBeLessThan(2 * 80);
  },
);
