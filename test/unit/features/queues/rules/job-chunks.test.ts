import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { CorruptError } from '../../../../../src/base/codec/reader.ts';
import {
  CHUNK_OFFSETS,
  decodeChunk,
  encodeJobs,
  newJob,
} from '../../../../../src/features/queues/rules/job-chunks.ts';

const INDEX = 3;
const offset = fc.nat(CHUNK_OFFSETS - 1).map((at) => INDEX * CHUNK_OFFSETS + at);
const orZero = (max: number) => fc.oneof(fc.constant(0), fc.integer({ min: 1, max }));
const maybe = (value) => fc.option(value, { nil: undefined, freq: 2 });
const text = fc.oneof(fc.constantFrom('', 'down', 'gone'), fc.string({ unit: 'grapheme' }));
const byOffset = (item) =>
  fc.uniqueArray(item, { selector: ({ offset }) => offset, maxLength: 20, size: 'max' });

const job = fc
  .record({
    offset,
    failures: fc.nat(),
    dueMs: orZero(2 ** 45),
    waitMs: orZero(2 ** 35),
    lastError: text,
    fatalError: maybe(text),
    keyHash: maybe(fc.oneof(fc.nat(3), fc.maxSafeNat())),
    blocksOthers: fc.boolean(),
    lockId: orZero(2 ** 49),
    startedKeyHash: maybe(fc.maxSafeNat()),
  })
  .map((drawn) => ({
    ...newJob(0, undefined),
    ...drawn,
    blocksOthers: drawn.blocksOthers && drawn.keyHash !== undefined,
  }));
const details = fc.record({
  hasErrors: fc.boolean(),
  drops: byOffset(fc.record({ offset, leaderEpoch: fc.integer({ min: -1 }) })),
});

test('a chunk keeps jobs and drops, and errors only if it may', async () => {
  await fc.assert(
    fc.property(byOffset(job), details, (jobs, { hasErrors, drops }) => {
      const withHoles = jobs.flatMap((each) => [undefined, each]);
      const bytes = encodeJobs(withHoles, { hasErrors, drops });
      expect(bytes[0]).toBe(jobs.length + drops.length === 0 ? undefined : 3);
      expect(decodeChunk({ index: INDEX, jobs: bytes })).toEqual({
        drops,
        jobs: jobs.map((each) => ({
          ...each,
          lastError: hasErrors ? each.lastError : '',
        })),
      });
    }),
  );
});

const OLD_JOBS = [
  { ...newJob(769, 7), failures: 2, dueMs: 1_000, blocksOthers: true },
  { ...newJob(770, undefined), fatalError: 'bad' },
];
const decodeHex = (hex: string) => decodeChunk({ index: INDEX, jobs: Buffer.from(hex, 'hex') });

test('a stored chunk of format 1 is read', () => {
  expect(decodeHex('010104d00f010200000000000000070200000662616400')).toEqual({
    jobs: OLD_JOBS,
    drops: [],
  });
});

test('a stored chunk of format 2 is read', () => {
  expect(decodeHex('020103080104d00f012e0000000000000007e80704646f776e120200000662616400')).toEqual(
    {
      jobs: [{ ...OLD_JOBS[0], waitMs: 500, lastError: 'down', lockId: 9 }, OLD_JOBS[1]],
      drops: [{ offset: 771, leaderEpoch: 4 }],
    },
  );
});

test('a damaged chunk is called corrupt, or has only offsets of its own', async () => {
  const damage = fc.record({ at: fc.nat(), byte: fc.nat(255), cuts: fc.boolean() });
  await fc.assert(
    fc.property(byOffset(job), details, damage, (jobs, more, { at, byte, cuts }) => {
      const bytes = encodeJobs(jobs, more);
      fc.pre(bytes.length > 0);
      bytes[at % bytes.length] = byte;
      let found: { offset: number }[] = [];
      try {
        const end = cuts ? at % bytes.length : bytes.length;
        const chunk = decodeChunk({ index: INDEX, jobs: bytes.subarray(0, end) });
        found = [...chunk.jobs, ...chunk.drops];
      } catch (error) {
        expect(error).toBeInstanceOf(CorruptError);
      }
      for (const each of found) expect(Math.floor(each.offset / CHUNK_OFFSETS)).toBe(INDEX);
    }),
    { numRuns: 500 },
  );
});
