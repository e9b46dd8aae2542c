import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { PartitionJobs } from '../../../../../src/features/queues/rules/partition-jobs.ts';

/**
 * A leader over a log of key hashes, with the stored state and what is known to be finished in it.
 */
function partition(log: number[]) {
  const stored = { nextOffset: 0, chunks: new Map(), finished: new Set<number>() };
  let [jobs, taken, finished] = [new PartitionJobs(0, []), [], []];
  let saving: { changes; finished: number[] } | undefined;
  const offer = (job): void => {
    const unfinished = log.findIndex(
      (key, at) => key === log[job.offset] && !stored.finished.has(at),
    );
    expect(job.offset, 'the first record of its key whose end is not stored').toBe(unfinished);
    expect(taken.map(({ offset }) => offset)).not.toContain(job.offset);
    taken.push(job);
  };
  const finish = (job): void => {
    jobs.finish(job);
    finished.push(job.offset);
  };
  const store = (): void => {
    stored.nextOffset = saving.changes.nextOffset;
    for (const chunk of saving.changes.chunks) stored.chunks.set(chunk.index, chunk);
    for (const offset of saving.finished) stored.finished.add(offset);
  };
  const withJob = (act) => (pick: number) => {
    if (taken.length > 0) act(taken.splice(pick % taken.length, 1)[0]);
  };
  const steps = {
    read(count: number) {
      for (let left = count % 40; left >= 0 && jobs.nextOffset < log.length; left--) {
        const offset = jobs.nextOffset;
        if (!jobs.block(offset, log[offset])) offer(jobs.begin(offset, log[offset]));
      }
    },
    scan(count: number) {
      for (let left = count % 40; left >= 0 && jobs.scanOffset !== undefined; left--) {
        jobs.found(jobs.scanOffset, log[jobs.scanOffset]);
        jobs.scanTo(jobs.scanOffset + 1);
      }
    },
    take: () => [...jobs.waiting.takeDue(1, 9), ...jobs.waiting.takeUnblocked(9)].forEach(offer),
    accept: withJob(finish),
    retry: withJob((job) => jobs.retry(job, '', 3, 0, 1)),
    save() {
      saving ??= { changes: jobs.takeChanges({ hasErrors: true }), finished: finished.splice(0) };
    },
    commit() {
      if (saving === undefined) return;
      store();
      jobs.confirm(saving.changes);
      saving.changes.dying.forEach(finish);
      saving = undefined;
    },
    timeOut(pick: number) {
      if (saving === undefined) return;
      if (pick % 2) store();
      jobs.restore(saving.changes);
      finished.push(...saving.finished);
      saving = undefined;
    },
    failOver(pick: number) {
      if (saving !== undefined && pick % 2) store();
      jobs = new PartitionJobs(stored.nextOffset, [...stored.chunks.values()]);
      [taken, finished, saving] = [[], [], undefined];
    },
  };
  return { steps, stored, now: () => ({ jobs, taken }) };
}

test('the records of a key are offered in order and none is lost, whatever fails', async () => {
  const common = ['read', 'scan', 'take', 'accept', 'accept', 'save', 'commit'];
  const step = fc.tuple(
    fc.constantFrom(...common, ...common, 'retry', 'timeOut', 'failOver'),
    fc.nat(999),
  );
  const log = fc.array(fc.nat(5), { minLength: 20, maxLength: 300, size: 'max' });
  const property = fc.property(
    log,
    fc.array(step, { maxLength: 400, size: 'max' }),
    (keys, drawn) => {
      const { steps, stored, now } = partition(keys);
      for (const [name, pick] of drawn) {
        steps[name](pick);
        const oldest = keys.findIndex((_, at) => !stored.finished.has(at));
        if (name === 'failOver' && oldest >= 0) expect(now().jobs.startOffset).toBe(oldest);
      }
      for (let round = 0; round < 2 * keys.length && stored.finished.size < keys.length; round++)
        for (const name of common) steps[name](39);
      expect(stored.finished.size).toBe(keys.length);
      expect(now().jobs).toMatchObject({
        size: 0,
        blockedCount: 0,
        failedCount: 0,
        dyingCount: 0,
        hasBusyKeys: false,
        startOffset: keys.length,
      });
    },
  );
  await fc.assert(property, { seed: 1, numRuns: 150 });
});

test('100,000 records behind one key cost the stored state nothing', () => {
  const jobs = new PartitionJobs(0, []);
  const first = jobs.begin(0, 7);
  for (let offset = 1; offset <= 100_000; offset++) jobs.block(offset, 7);
  const { chunks } = jobs.takeChanges({ hasErrors: true });
  expect([chunks.length, chunks[0].jobs.length, jobs.blockedCount]).toEqual([1, 15, 100_000]);
  expect([jobs.dropBlocked(first, 1_000), jobs.dropBlocked(first, 1e9)]).toEqual([999, 99_000]);
});

test('the start offset follows a job that begins in an earlier chunk than the others', () => {
  const jobs = new PartitionJobs(0, []);
  const first = jobs.begin(0, 7);
  jobs.block(300, 7);
  jobs.begin(900, 8);
  expect(jobs.startOffset).toBe(0);
  jobs.finish(first);
  expect(jobs.startOffset).toBe(300);
});
