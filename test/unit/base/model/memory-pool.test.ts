import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { MemoryPool } from '../../../../src/base/model/memory-pool.ts';
import { firstSeed } from '../../../support/property-seed.ts';

test('many client ids do not hide a user from eviction', () => {
  const pool = new MemoryPool(100);
  for (const [holder, bytes] of Object.entries({ ax1: 30, bx1: 15, by1: 10, by2: 10 }))
    pool.reserve(holder, [holder[0], holder[1]], bytes);
  expect([...pool.evictionOrder()]).toEqual(['by1', 'by2', 'bx1', 'ax1']);
});

test('each owner counts for the reservations below it', async () => {
  const owners = ['', 'a', 'b', 'ax', 'ay', 'bx'];
  const step = fc.tuple(fc.nat(5), fc.constantFrom(...owners), fc.option(fc.nat(3), { freq: 3 }));
  const counts = fc.property(fc.array(step, { maxLength: 40, size: 'max' }), (steps) => {
    const [pool, model] = [new MemoryPool(10), new Map()];
    for (const [holder, owner, bytes] of steps) {
      if (bytes === null) pool.release(holder);
      else pool.reserve(holder, [...owner], bytes);
      model.set(holder, { holder, owner, bytes });
      const held = [...model.values()].filter((each) => each.bytes !== null);
      expect([...pool.evictionOrder()].sort()).toEqual(held.map((each) => each.holder).sort());
      for (const prefix of owners) {
        const below = held.filter((each) => each.owner.startsWith(prefix));
        expect(pool.usedBytes([...prefix])).toBe(below.reduce((sum, each) => sum + each.bytes, 0));
      }
    }
  });
  await fc.assert(counts, { seed: firstSeed });
});
