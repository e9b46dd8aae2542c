import * as fc from 'fast-check';
import { Partitioners } from 'kafkajs';
import { expect, test } from 'vitest';
import { partitionChoice, StickyPartitioner } from '../../../../src/client/producer/partitioner.ts';
import { SimulatedRandom } from '../../../simulation/env/simulated-random.ts';

const everyone = () => true;

test('without a key the partition stays until its batch is closed, then is another one', () => {
  const partitioner = new StickyPartitioner(new SimulatedRandom(1));
  let before = partitioner.pick(null, 4, everyone);
  for (let i = 0; i < 50; i++) {
    expect(partitioner.pick(null, 4, everyone)).toBe(before);
    partitioner.batchClosed((before + 1) % 4);
    expect(partitioner.pick(null, 4, everyone)).toBe(before);
    partitioner.batchClosed(before);
    const next = partitioner.pick(null, 4, everyone);
    expect(next).not.toBe(before);
    before = next;
  }
});

test('kafkajs-legacy puts any key where the LegacyPartitioner does', async () => {
  const theirs = Partitioners.LegacyPartitioner();
  const partitionMetadata = Array(1_009).fill({ leader: 1 });
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 40, size: 'max' }), (key) => {
      const message = { key: Buffer.from(key) };
      expect(partitionChoice('kafkajs-legacy')('t', key, 1_009)).toBe(
        theirs({ topic: 't', partitionMetadata, message }),
      );
    }),
    { numRuns: 500 },
  );
});

test('a named partitioner leaves records without a key sticky, and a wrong name is refused', () => {
  expect(partitionChoice('librdkafka')('t', null, 4)).toBeUndefined();
  expect(() => partitionChoice('crc32')).toThrow(/partitioner.*librdkafka.*kafkajs-legacy/);
});

test('over time every partition has its turn', () => {
  const partitioner = new StickyPartitioner(new SimulatedRandom(2));
  const seen = new Set<number>();
  for (let i = 0; i < 200; i++) {
    const partition = partitioner.pick(null, 5, everyone);
    seen.add(partition);
    partitioner.batchClosed(partition);
  }
  expect(seen.size).toBe(5);
});

test('partitions without a leader are left out while another has one', () => {
  const partitioner = new StickyPartitioner(new SimulatedRandom(3));
  for (let i = 0; i < 20; i++) {
    const partition = partitioner.pick(null, 3, (p) => p === 1);
    expect(partition).toBe(1);
    partitioner.batchClosed(partition);
  }
  expect(partitioner.pick(null, 3, () => false)).toBeLessThan(3);
});

test('a partition that is not there any more is not kept', () => {
  const partitioner = new StickyPartitioner(new SimulatedRandom(4));
  partitioner.pick(null, 9, (p) => p === 8);
  expect(partitioner.pick(null, 2, everyone)).toBeLessThan(2);
});

test('the only partition is picked again and again', () => {
  const partitioner = new StickyPartitioner(new SimulatedRandom(5));
  for (let i = 0; i < 3; i++) {
    expect(partitioner.pick(null, 1, everyone)).toBe(0);
    partitioner.batchClosed(0);
  }
});
