import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import {
  fromStored,
  MAX_METADATA_BYTES,
  toStored,
} from '../../../../src/client/group/group-offset.ts';

test('the gaps of a hot key among 1,000 handlers fit into a commit', async () => {
  const steps = await fc.sample(fc.noBias(fc.integer({ min: 1, max: 2 })), {
    seed: 1,
    numRuns: 8_000,
  });
  const pending = [];
  for (const step of steps) pending.push((pending.at(-1) ?? 1e9) + step);
  const progress = { end: pending.at(-1) + 5, pending };
  expect(fromStored(toStored(progress, MAX_METADATA_BYTES))).toEqual(progress);
});

test('whatever the limit, no pending record is stored as finished', async () => {
  const offsets = fc.uniqueArray(fc.nat(3_000), { maxLength: 400, size: 'max' });
  const property = fc.property(offsets, fc.nat(400), (drawn, maxBytes) => {
    const pending = drawn.sort((a, b) => a - b);
    const stored = toStored({ end: 3_001, pending }, maxBytes);
    const loaded = fromStored(stored);
    expect(stored.metadata.length).toBeLessThanOrEqual(maxBytes);
    expect(loaded.end).toBeLessThanOrEqual(3_001);
    expect(loaded.pending).toEqual(pending.filter((each) => each < loaded.end));
  });
  await fc.assert(property, { seed: 1 });
});

test('text that only looks like a packed list is ignored', () => {
  expect(fromStored({ offset: 3, metadata: 'varve:3+9~nonsense' })).toEqual({
    end: 3,
    pending: [],
  });
});
