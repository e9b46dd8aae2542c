import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { decodeJobs } from '../../../../../src/features/queues/rules/job-chunks.ts';
import { PartitionJobs } from '../../../../../src/features/queues/rules/partition-jobs.ts';
import {
  loadState,
  saveState,
  stateShard,
} from '../../../../../src/features/queues/rules/state-shard.ts';

const leaderIn = (leaderEpoch: number) => ({
  queueId: 7,
  topicId: 'abc',
  partition: 0,
  leaderEpoch,
});

/** A shard whose records pass through their bytes. */
function shard() {
  let states = stateShard.initial;
  const apply = (records): void => {
    for (const record of records)
      states = stateShard.replay(states, stateShard.decode(stateShard.encode(record)), 0);
  };
  return {
    load(epoch: number) {
      const { records, response } = loadState(states, { leader: leaderIn(epoch), startEpoch: 0 });
      apply(records);
      return response;
    },
    save: (epoch, stateEpoch, serial, { nextOffset, chunks }) =>
      apply(
        saveState(states, {
          leader: leaderIn(epoch),
          stateEpoch,
          serial,
          progress: { nextOffset, epochs: [{ epoch: 0, startOffset: 0 }], chunks },
        }),
      ),
  };
}

test('a load gives what the last save knew, whichever saves were lost or late before it', async () => {
  const step = fc.tuple(
    fc.constantFrom('begin', 'finish', 'retry', 'reject', 'save', 'late'),
    fc.nat(300),
  );
  const property = fc.property(fc.array(step, { maxLength: 200, size: 'max' }), (steps) => {
    const stored = shard();
    stored.load(0);
    const jobs = new PartitionJobs(0, []);
    const [unfinished, taken, late] = [new Set(), [], []];
    let serial = 0;
    for (const [what, number] of [...steps, ['save']]) {
      if (what === 'begin')
        unfinished.add(taken[taken.push(jobs.begin(jobs.nextOffset + number)) - 1]);
      else if (what === 'save') stored.save(0, 1, ++serial, jobs.takeChanges({ hasErrors: true }));
      else if (what === 'late')
        jobs.restore(late[late.push([++serial, jobs.takeChanges({ hasErrors: true })]) - 1][1]);
      else if (taken.length > 0) {
        const [job] = taken.splice(number % taken.length, 1);
        if (what === 'finish') unfinished.delete(job) && jobs.finish(job);
        else if (what === 'reject') jobs.reject(job, `é${number}`);
        else jobs.retry(job, 'last', 2, 0, number);
        taken.push(...jobs.waiting.takeDue(100, 9));
      }
    }
    for (const [number, changes] of late) stored.save(0, 1, number, changes);
    const { nextOffset, chunks } = stored.load(1).progress;
    const loaded = chunks.flatMap(decodeJobs).sort((a, b) => a.offset - b.offset);
    expect([nextOffset, loaded]).toEqual([jobs.nextOffset, [...unfinished]]);
    expect(new PartitionJobs(nextOffset, chunks)).toMatchObject({
      size: jobs.size,
      dyingCount: jobs.dyingCount,
      startOffset: loaded[0]?.offset ?? nextOffset,
    });
  });
  await fc.assert(property, { seed: 1, numRuns: 100 });
});

test('a load fences every earlier writer', () => {
  const stored = shard();
  const nothing = { nextOffset: 5, chunks: [] };
  stored.load(1);
  stored.load(1);
  expect(() => stored.save(1, 1, 1, nothing)).toThrow('another leader');
  stored.load(2);
  expect(() => stored.save(1, 2, 1, nothing)).toThrow('another leader');
  expect(() => stored.load(1)).toThrow('another leader');
});

test('a save has only the chunks that have changed', () => {
  const jobs = new PartitionJobs(0, []);
  for (let offset = 0; offset < 50_000; offset++) jobs.retry(jobs.begin(offset), '', 5, 0, 1e12);
  jobs.takeChanges({ hasErrors: true });
  jobs.finish(jobs.begin(60_000));
  expect(jobs.takeChanges({ hasErrors: true }).chunks).toEqual([
    { index: 234, jobs: new Uint8Array(0) },
  ]);
});

test('the state is cut where the logs part', () => {
  const before = new PartitionJobs(0, []);
  for (const offset of [3, 9, 600]) before.begin(offset);
  const jobs = new PartitionJobs(9, before.takeChanges({ hasErrors: true }).chunks);
  expect([jobs.nextOffset, jobs.waiting.takeDue(0, 9).map(({ offset }) => offset)]).toEqual([
    9,
    [3],
  ]);
  expect(
    jobs.takeChanges({ hasErrors: true }).chunks.map((chunk) => decodeJobs(chunk).length),
  ).toEqual([1, 0]);
});

test('the next leader does not take a job that has failed for a running one', () => {
  const jobs = new PartitionJobs(0, []);
  const [failed, running] = [jobs.begin(0), jobs.begin(1)];
  jobs.lock(failed, 7);
  jobs.lock(running, 8);
  jobs.retry(failed, 'no', 3, 0, 100);
  const { nextOffset, chunks } = jobs.takeChanges({ hasErrors: true });
  expect(new PartitionJobs(nextOffset, chunks).locked).toMatchObject([{ offset: 1 }]);
});
