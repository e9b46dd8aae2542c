import { expect, test } from 'vitest';
import { SimulatedRandom } from '../../../simulation/env/simulated-random.ts';
import { layoutOf, placeTopic } from '../../../support/placed-topics.ts';

/** A letter for each broker: its rack, and in upper case its machine. */
const sitesOf = (letters: string) =>
  [...letters].map((letter, nodeId) =>
    letter < 'a' ? { nodeId, rack: '', machine: letter.trim() } : { nodeId, rack: letter },
  );
const spread = (values) => Math.max(...values) - Math.min(...values);
const counts = (layout, kind) => layout.brokers.map((broker) => broker[kind]);

test.each(['aabbcc', 'AABBCC'])('many small topics on %s load all brokers alike', (letters) => {
  const layout = layoutOf(sitesOf(letters));
  for (let count = 0; count < 180; count++) {
    const [ids] = placeTopic(layout, 1, 3);
    expect(new Set(ids.map((id) => letters[id])).size).toBe(3);
  }
  expect(counts(layout, 'replicas')).toEqual(Array(6).fill(90));
  expect(spread(counts(layout, 'leaders'))).toBeLessThanOrEqual(2);
});

test('within a rack, replicas go to different machines', () => {
  const sites = [...'XXXYYY'].map((machine, nodeId) => ({ nodeId, rack: 'a', machine }));
  for (const ids of placeTopic(layoutOf(sites), 30, 2))
    expect(ids.map((id) => sites[id].machine).sort()).toEqual(['X', 'Y']);
});

test('a rack counts before a running process, and that before the load', () => {
  const layout = layoutOf(sitesOf('abcaa'));
  Object.assign(layout.broker(2), { isRunning: false });
  Object.assign(layout.broker(3), { isRunning: false });
  Object.assign(layout.broker(4), { roomBytes: -1 });
  const placed = placeTopic(layout, 8, 3);
  expect(placed.map((ids) => ids.toSorted().join())).toEqual(Array(8).fill('0,1,2'));
  expect(counts(layout, 'leaders')).toEqual([4, 4, 0, 0, 0]);
});

test('the partitions of a leader do not all pass to one other broker', () => {
  const placed = placeTopic(layoutOf(sitesOf('   ')), 6, 3);
  expect(new Set(placed.map(([leader, next]) => `${leader} ${next}`)).size).toBe(6);
});

test('whatever the racks: no broker twice, as many racks as can be, and even leaders', () => {
  for (let seed = 0; seed < 300; seed++) {
    const random = new SimulatedRandom(seed);
    const racks = random.pick([' ', 'ab', 'abc', 'abcd ']);
    const letters = Array.from({ length: random.between(1, 12) }, () => random.pick([...racks]));
    const layout = layoutOf(sitesOf(letters.join('')));
    const factor = random.between(1, Math.min(4, letters.length));
    const racksOf = (ids) => new Set(ids.map((id) => letters[id].trim() || id)).size;
    for (const ids of placeTopic(layout, random.between(1, 60), factor)) {
      expect(new Set(ids).size).toBe(factor);
      expect(racksOf(ids)).toBe(Math.min(factor, racksOf([...letters.keys()])));
    }
    if (racks !== ' ') continue;
    expect(spread(counts(layout, 'replicas'))).toBeLessThanOrEqual(1);
    expect(spread(counts(layout, 'leaders'))).toBeLessThanOrEqual(2);
  }
});
