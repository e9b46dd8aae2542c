import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { LeaderEpochs } from '../../src/core/log/format/leader-epochs.ts';
import { divergence, endOf, truncationOffset } from '../../src/core/replication/divergence.ts';

/** A log is the leader epoch of each of its records. */
const logOf = (records) => {
  const leaderEpochs = new LeaderEpochs();
  for (const [at, epoch] of records.entries()) leaderEpochs.assign(epoch, at);
  return { leaderEpochs, logStartOffset: 0, logEndOffset: records.length };
};

/** What is left of a follower's records when it agrees with its leader. */
function agreed(leader, follower) {
  const parting = divergence(logOf(leader), endOf(logOf(follower)));
  if (parting === undefined) return follower;
  const end = truncationOffset(logOf(follower), parting) ?? 0;
  expect(end, 'each answer takes something away').toBeLessThan(follower.length);
  return agreed(leader, follower.slice(0, end));
}

const replica = fc.nat(2);
/** Any replica leads and appends. Some of the others get a part of its log. */
const leadership = fc.record({
  leader: replica,
  appended: fc.integer({ min: 1, max: 6 }),
  copies: fc.array(fc.record({ follower: replica, count: fc.nat(8) }), { maxLength: 2 }),
});

test('after any elections, a follower keeps exactly the records that its leader has too', async () => {
  await fc.assert(
    fc.property(fc.array(leadership, { maxLength: 12 }), (leaderships) => {
      const logs = [[], [], []];
      for (const [epoch, { leader, appended, copies }] of leaderships.entries()) {
        const led = [...logs[leader], ...Array(appended).fill(epoch)];
        logs[leader] = led;
        for (const { follower, count } of copies) {
          const own = logs[follower];
          const differs = own.findIndex((each, at) => each !== led[at]);
          const common = differs < 0 ? own : own.slice(0, differs);
          expect(agreed(led, own)).toEqual(common);
          logs[follower] = led.slice(0, common.length + count);
        }
      }
    }),
    { numRuns: 1_000 },
  );
});
