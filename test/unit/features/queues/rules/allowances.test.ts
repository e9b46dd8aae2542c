import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { Allowances } from '../../../../../src/features/queues/rules/allowances.ts';

const READY_MS = 5_000;
const CLAIM_MS = 10_000;
const IDS = [1, 2, 3];
const NO_LIMITS = { rateJobs: 0, ratePerMs: 1_000, concurrency: 0 };
const factsOf = (limits, ids = IDS) => ({
  ...NO_LIMITS,
  ...limits,
  leaderIds: new Set(ids),
  partitions: IDS.length,
  claimMs: CLAIM_MS,
});

/** Leaders with one partition each, which ask as `Limiter` does. */
function leaders(running = [0, 0, 0]) {
  return IDS.map((nodeId, at) => ({
    nodeId,
    incarnation: 1,
    serial: 0,
    partitions: 1,
    running: running[at],
    slots: 0,
    wanted: 0,
    priority: 0,
    begun: 0,
    unused: 0,
    hasHandedOver: false,
  }));
}

function ask(allowances, leader, facts, nowMs, more = {}) {
  Object.assign(leader, more, { serial: leader.serial + 1 });
  return allowances.allow({ ...leader }, facts, nowMs);
}

const sum = (numbers) => numbers.reduce((a, b) => a + b, 0);
const steps = fc.array(
  fc.record({
    at: fc.nat(2),
    passMs: fc.oneof(fc.nat(20), fc.nat(300)),
    wanted: fc.oneof(fc.constant(0), fc.nat(40)),
    priority: fc.nat(1),
    ends: fc.nat(5),
    isLost: fc.nat(4).map((each) => each === 0),
  }),
  { maxLength: 80, size: 'max' },
);

test('leaders never run more than the concurrency, whichever answers are lost or late', async () => {
  const before = fc.array(fc.nat(3), { minLength: 3, maxLength: 3 });
  await fc.assert(
    fc.property(before, fc.integer({ min: 1, max: 9 }), steps, (running, spare, drawn) => {
      const facts = factsOf({ concurrency: sum(running) + spare });
      const [allowances, all] = [new Allowances(0), leaders(running)];
      const heard = new Set();
      let nowMs = 0;
      for (const { at, passMs, wanted, priority, ends, isLost } of drawn) {
        // A new coordinator waits only so long for a leader that it has never heard of.
        if (heard.add(at).size === all.length || nowMs + passMs <= READY_MS) nowMs += passMs;
        const leader = all[at];
        leader.running = Math.max(0, leader.running - ends);
        const { slots } = ask(allowances, leader, facts, nowMs, { wanted, priority });
        // It fills its old slots before the answer arrives.
        leader.running = Math.max(leader.running, leader.slots);
        if (!isLost) leader.slots = slots;
        leader.running = Math.max(leader.running, leader.slots);
        expect(sum(all.map((each) => each.running))).toBeLessThanOrEqual(facts.concurrency);
      }
    }),
    { numRuns: 300 },
  );
});

test('in any span of time leaders get no more tokens than the rate and one burst', async () => {
  await fc.assert(
    fc.property(
      fc.integer({ min: 1, max: 500 }),
      steps,
      fc.constantFrom(1, 1, 20),
      (rateJobs, drawn, burst) => {
        const [allowances, all, facts] = [
          new Allowances(0),
          leaders(),
          factsOf({ rateJobs, burst }),
        ];
        const given = [];
        let nowMs = 0;
        for (const { at, passMs, wanted, priority } of drawn) {
          nowMs += passMs;
          const { tokens } = ask(allowances, all[at], facts, nowMs, { wanted, priority });
          expect(tokens).toBeLessThanOrEqual(wanted);
          given.push({ sinceMs: nowMs, tokens });
          let count = 0;
          for (const { sinceMs, tokens } of given.toReversed()) {
            count += tokens;
            expect(count).toBeLessThanOrEqual(
              burst + 0.001 + ((nowMs - sinceMs + 80) * rateJobs) / 1_000,
            );
          }
        }
      },
    ),
  );
});

test('hungry leaders use the whole rate, in equal shares', async () => {
  await fc.assert(
    fc.property(fc.integer({ min: 10, max: 2_000 }), (rateJobs) => {
      const [allowances, all, facts] = [new Allowances(0), leaders(), factsOf({ rateJobs })];
      const got = [0, 0, 0];
      for (let turn = 0; turn < 600; turn++) {
        const nowMs = (turn * 50) / 3;
        got[turn % 3] += ask(allowances, all[turn % 3], facts, nowMs, { wanted: 1_000 }).tokens;
      }
      for (const each of got) expect(Math.abs(each / ((10 * rateJobs) / 3) - 1)).toBeLessThan(0.1);
    }),
    { numRuns: 30 },
  );
});

test('the slots of a former leader stay taken until its partition is loaded, or claims end', async () => {
  const ends = fc.constantFrom('vanishes', 'restarts', 'hands over');
  const drawn = [fc.integer({ min: 2, max: 9 }), fc.nat(CLAIM_MS), ends, fc.boolean()] as const;
  await fc.assert(
    fc.property(...drawn, (concurrency, afterMs, end, isLoaded) => {
      const [allowances, all] = [new Allowances(0), leaders([concurrency, 0, 0])];
      for (const leader of all) ask(allowances, leader, factsOf({ concurrency }), 0);
      const facts = factsOf({ concurrency }, [2, 3]);
      const news = end === 'restarts' ? { incarnation: 2 } : { hasHandedOver: true };
      if (end !== 'vanishes')
        ask(allowances, all[0], facts, 1, { ...news, running: 0, partitions: 0 });
      const slotsAt = (nowMs, more = {}) =>
        ask(allowances, all[1], facts, nowMs, { wanted: 100, ...more }).slots;
      expect([slotsAt(1), slotsAt(1 + afterMs)]).toEqual([0, 0]);
      const lastMs = 2_000 + afterMs;
      slotsAt(lastMs);
      const slots = isLoaded ? slotsAt(lastMs, { partitions: 2 }) : slotsAt(lastMs + CLAIM_MS + 1);
      expect(slots).toBe(concurrency);
    }),
  );
});

test('a demand that a later one has overtaken changes nothing', () => {
  const [allowances, all, facts] = [new Allowances(0), leaders(), factsOf({ concurrency: 2 })];
  for (const leader of all) ask(allowances, leader, facts, 0);
  const late = { ...all[0] };
  expect(ask(allowances, all[0], facts, 1, { wanted: 2 }).slots).toBe(2);
  expect(allowances.allow(late, facts, 2)).toBeUndefined();
  expect(ask(allowances, all[1], facts, 3, { wanted: 2 }).slots).toBe(0);
});

test('a partition that has reported from two leaders stands for no other', () => {
  const [allowances, all] = [new Allowances(0), leaders([0, 0, 1])];
  const facts = factsOf({ concurrency: 1 });
  ask(allowances, all[0], facts, 0, { partitions: 2 });
  expect(ask(allowances, all[1], facts, 1, { wanted: 1 }).slots).toBe(0);
});
