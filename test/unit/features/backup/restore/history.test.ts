import { expect, test } from 'vitest';
import { batchesOf, gap } from '../../../../../src/features/backup/restore/history.ts';

test.for([
  [2, ['0-2']],
  [5, ['0-2', '2-5']],
  [9, ['0-2', '2-5', '5-7', '7-9']],
])('chunks that overlap or leave a hole give each offset before %i once', async ([end, ranges]) => {
  const chunks = [
    { from: 0, to: 2 },
    { from: 1, to: 5 },
    { from: 7, to: 9 },
  ];
  const archive = {
    readChunks: (_, all, isWanted) => all.filter(isWanted).map(({ from, to }) => gap(from, to)),
  };
  const batches = (await Array.fromAsync(batchesOf(archive, { chunks, tail: [] }, 0, end))).flat();
  expect(batches.map((each) => `${each.baseOffset}-${each.nextOffset}`)).toEqual(ranges);
});
