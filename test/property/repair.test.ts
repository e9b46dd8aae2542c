import { expect, test } from 'vitest';
import { ApiError } from '../../src/base/model/errors.ts';
import { isMoving, targetOf } from '../../src/core/metadata/partition-health.ts';
import { minInSyncOf } from '../../src/core/metadata/topic-safety.ts';
import { SimulatedRandom } from '../simulation/env/simulated-random.ts';
import { effort } from '../support/effort.ts';
import { firstSeed } from '../support/property-seed.ts';
import { GONE_MS, MINUTE_MS, RepairModel } from '../support/repair-model.ts';

const spread = (values) => Math.max(...values) - Math.min(...values);

async function eachSeed(count: number, check): Promise<void> {
  for (let seed = firstSeed; seed < firstSeed + effort(count); seed++)
    await check(new SimulatedRandom(seed)).catch((cause) => {
      throw new Error(`seed ${seed}`, { cause });
    });
}

/** Machines with one to three nodes each, in racks or not. The first nodes of three machines vote. */
function drawCluster(random, factors) {
  const model = RepairModel.of('');
  const [racks, perMachine] = [
    random.pick([' ', ' ', 'ab', 'abc', 'abcd']),
    random.pick([1, 1, 2, 3]),
  ];
  let machines = 0;
  const grow = () => {
    for (let at = 0; at < perMachine; at++)
      model.join(racks[machines % racks.length], {
        machine: `m${machines}`,
        isVoter: machines < 3 && at === 0,
      });
    machines++;
  };
  for (let count = random.between(3, 6); count > 0; count--) grow();
  for (let at = random.between(3, 12); at > 0; at--)
    model.create(
      `t${at}`,
      random.pick([1, 1, 1, 3, 6, 12, 32]),
      random.pick(factors),
      random.between(10, 1_000),
    );
  return { model, grow, isFlat: racks === ' ' };
}

/** The replicas of each node, the fewest first: in all, and then for each topic. */
const countsOf = (model) =>
  [model.partitions, ...Map.groupBy(model.partitions, ({ topic }) => topic).values()].map((some) =>
    [...model.nodes.keys()]
      .map((id) => some.filter(({ replicas }) => replicas.includes(id)).length)
      .sort((a, b) => a - b),
  );

test('growth ends even, with few more copies than the fewest possible', () =>
  eachSeed(40, async (random) => {
    const { model, grow, isFlat } = drawCluster(random, [2, 3, 3, 3]);
    await model.settle();
    for (let count = random.between(1, 3); count > 0; count--) grow();
    const before = countsOf(model);
    model.copies = 0;
    await model.settle();
    const after = countsOf(model);
    const [inAll, ...ofTopics] = after.map((counts, at) =>
      counts.reduce((sum, count, rank) => sum + Math.max(0, count - before[at][rank]), 0),
    );
    expect(model.copies).toBeLessThanOrEqual(
      1.35 *
        Math.max(
          inAll,
          ofTopics.reduce((a, b) => a + b),
        ) +
        1,
    );
    // Where nodes share machines, it can take two moves to improve a topic, and a plan sees only one.
    const isShared =
      new Set([...model.nodes.values()].map(({ machine }) => machine)).size < model.nodes.size;
    if (isFlat)
      for (const [at, counts] of after.entries())
        expect(spread(counts)).toBeLessThanOrEqual(isShared && at > 0 ? 2 : 1);
    expect(model.weaknesses().map(({ kind }) => kind)).not.toContain('replicas-together');
  }));

/** Two hours of faults, after which all nodes are started. */
async function storm(random, { model, grow }, hasSmallDisks: boolean): Promise<void> {
  const used = model.usedBytes();
  const limit = (id, bytes) => {
    if (hasSmallDisks) model.nodes.get(id).totalBytes ??= 100 + bytes * (1 + random.below(10) / 8);
  };
  for (const [id, bytes] of used) limit(id, bytes);
  for (let minute = 0; minute < 120; minute++, model.nowMs += MINUTE_MS) {
    const [id, event] = [random.pick([...model.nodes.keys()]), random.below(80)];
    const { rack } = model.nodes.get(id);
    if (event < 3) model.crash(id);
    else if (event < 6) model.wipe(id);
    else if (event < 7)
      model.crash(...[...model.nodes].flatMap(([each, node]) => (node.rack === rack ? each : [])));
    else if (event < 30) model.start(id);
    else if (event < 31) model.elect();
    else if (event < 32) grow();
    else if (event < 35 && hasSmallDisks) {
      // Chance hardly ever hits a disk while it gets a replica.
      const victim = random.pick([id, ...model.partitions.flatMap(({ adding }) => adding)]);
      limit(victim, used.get(1));
      model.fill(victim, random.pick([0.92, 1]));
    }
    if (2 * liveVoters(model).length <= model.voters.length) model.elect();
    else await checkedStep(model);
    model.sync(() => random.chance(0.3));
  }
  // Each volume that was not given up turns out to have been unmounted.
  for (const [id, node] of model.nodes) {
    if (!model.broker(id).lostAs) node.directoryId = model.broker(id).directoryId;
    model.start(id);
  }
}

const liveVoters = (model) => model.voters.filter((id) => model.isUp(id));

test('with full disks, health names what is left, and the new nodes that it asks for help', () =>
  eachSeed(40, async (random) => {
    const cluster = drawCluster(random, [2, 3, 3, 3]);
    const { model, grow } = cluster;
    for (const { topicId } of model.image.topics.values()) {
      const value = random.pick(['1', '2', '2', '3']);
      model.write([{ type: 'topic-config', topicId, key: 'min.insync.replicas', value }]);
    }
    const harmed = () =>
      model.partitions.filter((each) => isMoving(each) || each.isr.length < each.replicas.length);
    await storm(random, cluster, true);
    await model.settle();
    const needs = model.needs();
    expect(needs.filter(({ isUnderWay }) => isUnderWay)).toEqual([]);
    const named = needs.flatMap(({ nodeIds = [] }) => nodeIds);
    for (const { replicas, isr } of harmed())
      expect(replicas.filter((id) => !isr.includes(id) && named.includes(id))).not.toEqual([]);
    for (let count = 0; count < 4; count++) grow();
    await model.settle();
    // Only a new replica that has become one of too few complete copies must wait for its disk.
    const left = model.needs().filter(({ partitions }) => partitions);
    for (const { nextStep } of left) expect(nextStep).toMatch(/^free space on nodes? [\d, ]+$/);
    expect(harmed().map(({ topic, index }) => ({ topic: topic.name, partition: index }))).toEqual(
      left.flatMap(({ partitions }) => partitions),
    );
  }));

test('after any faults the cluster becomes whole, and no step has made it worse', () =>
  eachSeed(40, async (random) => {
    const cluster = drawCluster(random, [1, 2, 3, 3, 3]);
    const { model } = cluster;
    const singles = () =>
      model.partitions
        .filter(({ replicas }) => replicas.length === 1)
        .map(({ replicas }) => replicas);
    const singlesBefore = singles();
    await storm(random, cluster, random.chance(0.5));
    for (const node of model.nodes.values()) node.totalBytes = undefined;
    await model.settle();
    for (const { replicas, isr, ...move } of model.partitions)
      expect([isr.length, isMoving(move)]).toEqual([replicas.length, false]);
    expect([liveVoters(model).length, model.voters.length, singles()]).toEqual([
      3,
      3,
      singlesBefore,
    ]);
    for (const id of [1, 2, 3]) {
      model.crash(id);
      model.nowMs += GONE_MS - 1;
      expect(await model.step(), 'a rolling restart moves nothing').toBeUndefined();
      model.start(id);
      model.sync();
      model.nowMs += MINUTE_MS;
    }
  }));

async function checkedStep(model): Promise<void> {
  const before = model.partitions;
  const kind = await model.step().catch((error) => {
    if (!(error instanceof ApiError)) throw error;
  });
  if (kind === undefined) return;
  const racksOf = (ids) =>
    new Set(ids.map((id) => model.nodes.get(id).rack || model.nodes.get(id).machine)).size;
  const filled = model.usedBytes();
  const targets = new Set();
  for (const [at, after] of model.partitions.entries()) {
    const { replicas, adding, isr, eligible, leader } = before[at];
    const original = replicas.filter((id) => !adding.includes(id));
    expect(racksOf(targetOf(after))).toBeGreaterThanOrEqual(
      Math.min(racksOf(targetOf(before[at])), racksOf(original)),
    );
    if (leader === null) expect([...after.isr, ...after.eligible]).toEqual([...isr, ...eligible]);
    const copiesOf = (partition) => partition.isr.length + partition.eligible.length;
    if (kind !== 'replace')
      expect(copiesOf(after)).toBeGreaterThanOrEqual(
        Math.min(copiesOf(before[at]), minInSyncOf(model.image, after.topic, after)),
      );
    for (const id of leader === null ? after.adding : after.replicas)
      filled.set(id, filled.get(id) + model.sizeOf(after) - model.storedBytes(after, id));
    for (const id of after.adding) if (!adding.includes(id)) targets.add(id);
  }
  for (const id of targets)
    expect(filled.get(id)).toBeLessThanOrEqual(0.8 * (model.nodes.get(id).totalBytes ?? Infinity));
  expect(model.voters.length).toBeLessThanOrEqual(3);
}
