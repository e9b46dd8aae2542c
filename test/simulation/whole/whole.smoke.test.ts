import { expect, test } from 'vitest';
import type { TopicId } from '../../../src/base/model/ids.ts';
import { effort } from '../../support/effort.ts';
import { firstSeed } from '../../support/property-seed.ts';
import { CUSTOMERS, Model, type Topic } from './model.ts';
import { pairsOf } from './pairs.ts';
import { wholeSuite } from './whole-suite.ts';

const SEEDS = effort(10, 1);

test('a seed has the same trace again, though its nodes load the gateway at their first call', async () => {
  const run = () => wholeSuite.runPlan(wholeSuite.drawPlan(2));
  const first = await run();
  expect(first.violations).toEqual([]);
  expect(first.counts.get('call read: answered')).toBeGreaterThan(0);
  expect((await run()).traceHash).toBe(first.traceHash);
});

test('all features follow what an operator does to their topics in clusters with faults', async () => {
  for (let seed = firstSeed; seed < firstSeed + SEEDS; seed++) {
    const result = await wholeSuite.runPlan(wholeSuite.drawPlan(seed));
    expect(result.violations.slice(0, 3), `seed ${seed}`).toEqual([]);
    expect(wholeSuite.voidReason(result), `seed ${seed}`).toBeNull();
  }
});

test('a pair counts only if the feature has state that the event touches', () => {
  const model = new Model(() => 0);
  const topic: Topic = { name: CUSTOMERS, id: 'id' as TopicId, state: 'live', entries: [] };
  const [ann, bob] = [model.add(topic, 'ann'), model.add(topic, 'bob')];
  model.bankQueue.deadLetters.add(bob);
  expect(pairsOf(model, 'erase', [])).toEqual([]);
  expect(pairsOf(model, 'erase', [ann])).toEqual(['erase × store']);
  expect(pairsOf(model, 'erase', [bob])).toEqual(['erase × store', 'erase × dead letters']);
});
