import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import {
  PartitionScan,
  type ScanDeps,
} from '../../../../../src/tools/console/records/partition-scan.ts';

function logOf(offsets: readonly number[], value: Uint8Array, onRead = () => {}): ScanDeps['open'] {
  return (partition, from) => ({
    close: async () => {},
    async *[Symbol.asyncIterator]() {
      for (const offset of offsets.filter((each) => each >= from)) {
        onRead();
        yield { topic: 't', partition, offset, timestampMs: 0, key: null, value, headers: [] };
      }
    },
  });
}

test('finds each match once and in order, whatever the gaps and wherever a page ends', async () => {
  const small = fc.integer({ min: 1, max: 6 });
  const stored = fc.uniqueArray(fc.nat(120), { maxLength: 80, size: 'max' });
  const property = fc.property(
    stored,
    fc.boolean(),
    small,
    small,
    small,
    small,
    async (offsets, isBackward, limit, firstWindow, every, taken) => {
      offsets.sort((a, b) => a - b);
      const deps: ScanDeps = {
        isBackward,
        limit,
        firstWindow,
        matches: ({ offset }) => offset % every === 0,
        open: logOf(offsets, new Uint8Array(1)),
        pause: async () => {},
      };
      const found: number[] = [];
      let scan = new PartitionScan(0, 10, 110, deps);
      while (scan.remaining > 0) {
        await scan.read();
        found.push(...scan.found.splice(0, taken).map(({ offset }) => offset));
        if (scan.found.length === 0) continue;
        const [low, high] = isBackward ? [10, scan.cursor] : [scan.cursor, 110];
        scan = new PartitionScan(0, low, high, deps);
      }
      const expected = offsets.filter((each) => each >= 10 && each < 110 && each % every === 0);
      expect(found).toEqual(isBackward ? expected.reverse() : expected);
    },
  );
  await fc.assert(property, { seed: 1, numRuns: 300 });
});

test('large records shrink the window, and the scan pauses for the broker', async () => {
  let [reads, pauses] = [0, 0];
  const scan = new PartitionScan(0, 0, 500, {
    isBackward: true,
    limit: 50,
    firstWindow: 500,
    matches: () => true,
    open: logOf([...Array(500).keys()], new Uint8Array(1024 * 1024), () => reads++),
    pause: async () => void pauses++,
  });
  while (scan.found.length === 0) await scan.read();
  expect(scan.found[0]!.offset).toBe(499);
  expect(reads).toBeLessThan(50);
  expect(pauses).toBeGreaterThanOrEqual(reads - 2);
});
