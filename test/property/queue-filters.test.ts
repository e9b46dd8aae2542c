import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { canonicalFilter, covers, unionOf } from '../../src/base/model/queue-filter.ts';
import { declareFilter } from '../../src/features/queues/controller/filter-history.ts';
import { matcherOf } from '../../src/features/queues/rules/job-filter.ts';

const values = fc.shuffledSubarray(['x', 'y'], { minLength: 1 });
const filters = fc.record({
  keys: fc.shuffledSubarray(['*', 'a*', 'ab*', 'a', '*b', 'a\\*'], { maxLength: 2 }),
  headers: fc.uniqueArray(fc.record({ name: fc.constantFrom('h', 'i'), values }), {
    selector: ({ name }) => name,
    maxLength: 2,
  }),
});

const header = (key) => ['x', 'y', 'z'].map((text) => ({ key, value: Buffer.from(text) }));
const RECORDS = [null, 'a', 'ab', 'ac', 'b', 'c', 'a*'].flatMap((key) =>
  header('h').flatMap((h) =>
    header('i').map((i) => ({ key: key && Buffer.from(key), headers: [h, i] })),
  ),
);
const jobsOf = (filter) => new Set(RECORDS.filter((record) => matcherOf(filter)?.(record) ?? true));

test('covers and unionOf agree with the records that filters match', async () => {
  await fc.assert(
    fc.property(filters, filters, (a, b) => {
      if (covers(a, b)) expect(jobsOf(a).isSupersetOf(jobsOf(b))).toBe(true);
      const union = unionOf(a, b);
      const both = jobsOf(a).union(jobsOf(b));
      if (union) expect(jobsOf(union).symmetricDifference(both).size).toBe(0);
    }),
  );
});

test('a version that starts again takes no jobs from the queue', async () => {
  const versions = fc.uniqueArray(filters, {
    minLength: 2,
    maxLength: 16,
    selector: canonicalFilter,
  });
  await fc.assert(
    fc.property(versions, fc.array(fc.integer({ min: -16, max: -1 })), (all, starts) => {
      let state = all.reduce((queue, next) => declareFilter(queue, next, false), {
        filter: all[0],
      });
      for (const version of starts) {
        const before = jobsOf(state.filter);
        state = declareFilter(state, all.at(version % all.length), false);
        expect(jobsOf(state.filter).isSupersetOf(before)).toBe(true);
      }
    }),
  );
});
