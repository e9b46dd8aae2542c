import { expect, test } from 'vitest';
import { planMoves } from '../../src/client/admin/rebalance-plan.ts';
import { SimulatedRandom } from '../simulation/env/simulated-random.ts';
import { effort } from '../support/effort.ts';
import { layoutOf, placeTopic } from '../support/placed-topics.ts';
import { firstSeed } from '../support/property-seed.ts';

const MIB = 1024 ** 2;
const numbers = (count: number) => [...Array(count).keys()];
const spread = (values) => Math.max(...values) - Math.min(...values);
const brokersOf = (count: number, rackOf = (_: number) => '') =>
  numbers(count).map((nodeId) => ({ nodeId, rack: rackOf(nodeId), isCordoned: false }));

function plan(brokers, partitions) {
  const steps = planMoves(brokers, partitions);
  let step = steps.next();
  while (!step.done) step = steps.next();
  const moves = new Map(step.value.moves.map((move) => [`${move.topic} ${move.partition}`, move]));
  const placed = partitions.map((each) => ({
    ...each,
    replicaIds: moves.get(`${each.topic} ${each.partition}`)?.replicaIds ?? each.replicaIds,
  }));
  const heldBy = (id: number) => placed.filter(({ replicaIds }) => replicaIds.includes(id));
  // Counted here, so that the planner does not vouch for itself.
  const loads = () =>
    brokers.map(({ nodeId }) => ({
      replicas: heldBy(nodeId).length,
      leaders: heldBy(nodeId).filter(({ replicaIds }) => replicaIds[0] === nodeId).length,
      bytes: heldBy(nodeId).reduce((sum, { bytes }) => sum + bytes, 0),
    }));
  const copies = step.value.moves.flatMap(({ fromIds, replicaIds }) =>
    replicaIds.filter((id) => !fromIds.includes(id)),
  ).length;
  return { ...step.value, placed, loads, copies };
}

const topic = (name, brokers, partitionCount, replicationFactor, size = () => 0) =>
  placeTopic(layoutOf(brokers), partitionCount, replicationFactor).map((replicaIds, partition) => ({
    topic: name,
    partition,
    replicaIds,
    bytes: size(),
  }));

function eachSeed(check: (random: SimulatedRandom) => void): void {
  for (let seed = firstSeed; seed < firstSeed + effort(500); seed++) {
    try {
      check(new SimulatedRandom(seed));
    } catch (cause) {
      throw new Error(`seed ${seed}`, { cause });
    }
  }
}

test('no plan loses a replica or a rack, touches a drained broker, or leaves work for a second plan', () =>
  eachSeed((random) => {
    const racks = random.pick([[''], ['a', 'b'], ['a', 'b', 'c', '']]);
    const brokers = brokersOf(random.between(3, 9), () => random.pick(racks));
    const old = brokers
      .slice(0, random.between(3, brokers.length))
      .map((b) => ({ ...b, rack: '' }));
    const size = () => random.pick([0, 1, 50, 900]) * random.below(MIB);
    const partitions = numbers(random.between(1, 6)).flatMap((name) =>
      topic(`t${name}`, old, random.between(1, 30), random.between(1, 3), size),
    );
    const drained = random.chance(0.3) ? random.pick(brokers) : undefined;
    if (drained) drained.isCordoned = true;
    const result = plan(brokers, partitions);
    const racksOf = (ids) => new Set(ids.map((id) => brokers[id].rack || id)).size;
    const openIds = brokers.filter((each) => each !== drained).map(({ nodeId }) => nodeId);
    for (const [at, { replicaIds }] of result.placed.entries()) {
      const before = partitions[at].replicaIds;
      expect(new Set(replicaIds).size).toBe(before.length);
      expect(racksOf(replicaIds)).toBeGreaterThanOrEqual(racksOf(before));
      expect(replicaIds.includes(drained?.nodeId)).toBe(before.includes(drained?.nodeId));
      if (!drained) expect(racksOf(replicaIds)).toBe(Math.min(before.length, racksOf(openIds)));
    }
    expect(result.brokers.map(({ after }) => after)).toEqual(result.loads());
    expect(plan(brokers, result.placed).moves).toEqual([]);
  }));

test('new brokers get their share of replicas and leaders of each topic, with few copies', () =>
  eachSeed((random) => {
    const brokers = brokersOf(random.between(4, 12));
    const old = brokers.slice(0, random.between(3, brokers.length - 1));
    const partitions = numbers(random.between(1, 8)).flatMap((name) =>
      topic(`t${name}`, old, random.between(1, 50), 3, () => 0),
    );
    const { loads, copies, placed } = plan(brokers, partitions);
    expect(spread(loads().map(({ replicas }) => replicas))).toBeLessThanOrEqual(1);
    expect(spread(loads().map(({ leaders }) => leaders))).toBeLessThanOrEqual(2);
    const countsOf = (some) =>
      brokers.map(
        ({ nodeId }) => some.filter(({ replicaIds }) => replicaIds.includes(nodeId)).length,
      );
    const names = [...new Set(partitions.map(({ topic }) => topic))];
    const ofTopic = (all, name) => countsOf(all.filter(({ topic }) => topic === name));
    for (const name of names) expect(spread(ofTopic(placed, name))).toBeLessThanOrEqual(1);
    // No placement with these counts takes fewer copies.
    const gained = (before, after) => {
      const [from, to] = [before, after].map((counts) => counts.toSorted((a, b) => a - b));
      return to.reduce((sum, count, at) => sum + Math.max(0, count - from[at]), 0);
    };
    const fewest = Math.max(
      gained(countsOf(partitions), countsOf(placed)),
      names.reduce(
        (sum, name) => sum + gained(ofTopic(partitions, name), ofTopic(placed, name)),
        0,
      ),
    );
    expect(copies).toBeLessThanOrEqual(1.35 * fewest + 1);
  }));

test('bytes come within 10 % of the mean if no partition is too large for that', () =>
  eachSeed((random) => {
    const brokers = brokersOf(random.between(4, 8));
    const old = brokers.slice(0, random.between(3, brokers.length));
    const partitions = [
      ...topic('idle', old, 100, 3),
      ...topic('busy', old, 60, 3, () => random.between(100, 1_000) * MIB),
      ...topic('lopsided', old.slice(0, 2), 20, 2, () => random.between(500, 1_000) * MIB),
    ];
    const sizes = plan(brokers, partitions)
      .loads()
      .map(({ bytes }) => bytes);
    const mean = sizes.reduce((a, b) => a + b) / sizes.length;
    for (const size of sizes) expect(Math.abs(size / mean - 1)).toBeLessThanOrEqual(0.1);
  }));

test('a new broker gets some of each topic, also of empty ones', () => {
  const brokers = brokersOf(4);
  const partitions = [50, 12, 6].flatMap((count) =>
    topic(`t${count}`, brokers.slice(0, 3), count, 3),
  );
  const got = plan(brokers, partitions).placed.filter(({ replicaIds }) => replicaIds.includes(3));
  for (const count of [50, 12, 6]) {
    const share = got.filter((each) => each.topic === `t${count}`).length;
    expect(Math.abs(share - 0.75 * count)).toBeLessThanOrEqual(1);
  }
});

test('a large cluster, whose steps move many replicas each, gets as even with the fewest copies', () => {
  const random = new SimulatedRandom(firstSeed);
  const brokers = brokersOf(5);
  const size = () => random.below(1_000) * MIB;
  const partitions = topic('t', brokers.slice(0, 3), 5_000, 3, size);
  const { loads, copies } = plan(brokers, partitions);
  expect(loads()).toMatchObject(Array(5).fill({ replicas: 3_000, leaders: 1_000 }));
  expect(spread(loads().map(({ bytes }) => bytes))).toBeLessThan(loads()[0].bytes / 10);
  expect(copies).toBe(6_000);
});
