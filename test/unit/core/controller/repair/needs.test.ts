import { describe, expect, test } from 'vitest';
import { stepText } from '../../../../../src/base/model/problems.ts';
import { giveUpWitnesses } from '../../../../../src/core/controller/partitions/give-up-witnesses.ts';
import { giveUpReplicas } from '../../../../../src/core/controller/partitions/partition-changes.ts';
import {
  move,
  reassignPartitions,
} from '../../../../../src/core/controller/partitions/reassign-partitions.ts';
import { topicByName } from '../../../../../src/core/metadata/image.ts';
import { holdRecords } from '../../../../../src/core/metadata/repair.ts';
import { marksOf } from '../../../../../src/core/metadata/repair-state.ts';
import { GONE_MS, MINUTE_MS, RepairModel } from '../../../../support/repair-model.ts';

const causes = (model) => model.needs().map(({ cause }) => cause);
const advice = (model) => model.needs().map(({ nextStep }) => stepText(nextStep));
const counts = (model) =>
  [...model.nodes.keys()].map(
    (id) => model.partitions.filter(({ replicas }) => replicas.includes(id)).length,
  );

const assign = (model, topic, replicas, isPlanned = false) =>
  model.plan((plan) =>
    reassignPartitions(plan, {
      partitions: [{ topic, partition: 0, replicas }],
      topics: [],
      drained: [],
      isPlanned,
    }),
  );

function withTopic(racks: string, ...partitions: number[][]) {
  const model = RepairModel.of(racks);
  model.topic('t', ...partitions);
  return model;
}

function emptied(model, id: number) {
  model.wipe(id);
  model.start(id);
  return model;
}

function goneAfterDelay(model, ...ids: number[]) {
  model.crash(...ids);
  model.nowMs += GONE_MS;
  return model;
}

describe('an empty disk', () => {
  test('is let in at once, and gets its vote back', async () => {
    const model = emptied(withTopic('abc', [1, 2, 3]), 3);
    expect(await model.step()).toBe('replace');
    expect([model.broker(3).directoryId, model.isUp(3), model.voters]).toEqual([
      'd3+',
      true,
      [1, 2, 3],
    ]);
  });

  test.each([
    ['is the witness', (model) => [model.crash(2, 3), model.waiting.add('t')]],
    [
      'has the only eligible replica',
      (model) => [1, 2, 3].map((id) => model.crash(id)) && model.start(1),
    ],
    ['has a leader that sends no report', (model) => model.silent.add(1)],
  ])('is never let in if the old one %s', async (_, harm) => {
    const model = withTopic('abc', [1, 2, 3]);
    harm(model);
    emptied(model, 3).nowMs += 10 * GONE_MS;
    expect(await model.step()).toBeUndefined();
    expect(causes(model)[0]).toContain('may have the only records');
  });

  test.each([
    ['one other copy is in sync', (model) => model.topic('u', [2, 3]), 'only one other copy'],
    [
      'it is at another address',
      (model) => Object.assign(model.nodes.get(3), { isElsewhere: true }),
      'not at node3:9093',
    ],
  ])('waits until the old one is gone if %s', async (_, doubt, cause) => {
    const model = withTopic('abc', [1, 2, 3]);
    doubt(model);
    emptied(model, 3).nowMs += GONE_MS - 1;
    expect([await model.step(), causes(model)]).toEqual([
      undefined,
      [expect.stringContaining(cause)],
    ]);
    model.nowMs++;
    expect(await model.step()).toBe('replace');
  });

  test('is not let in if it is too small, or has a twin', async () => {
    const model = withTopic('abc', [1, 2, 3]);
    model.sizes.set('t', 2_000);
    model.nodes.get(3).totalBytes = 1_999;
    expect(await emptied(model, 3).step()).toBeUndefined();
    model.nodes.get(3).totalBytes = 2_000;
    model.observer.noteApplicant({ nodeId: 3, directoryId: 'twin', freeBytes: 0, disk: 'empty' });
    expect([await model.step(), causes(model)]).toEqual([
      undefined,
      [expect.stringContaining('same id')],
    ]);
    model.nowMs += 5_000;
    expect(await model.step()).toBe('replace');
  });

  test('is not let in if a leader has restarted since its report', async () => {
    const model = emptied(withTopic('abc', [1, 2, 3]), 3);
    const restart = () => [model.crash(1), model.start(1), model.sync()];
    await expect(model.step(restart)).rejects.toThrow('changed meanwhile');
    expect(model.broker(3).lostAs).toBeUndefined();
  });
});

describe('a node that stays away', () => {
  test('is replaced after the delay, which a new controller begins again', async () => {
    const model = withTopic('abcc', [1, 2, 3]);
    model.crash(3);
    model.nowMs += GONE_MS - 1;
    expect(await model.step()).toBeUndefined();
    model.elect();
    model.nowMs += GONE_MS - 1;
    expect(await model.step()).toBeUndefined();
    await model.settle();
    expect([model.targets('t'), model.voters]).toEqual(['124', [1, 2, 4]]);
    expect(model.steps.map(({ kind }) => kind).join()).toBe(
      'owe-vote,remove-voter,promote,settle-vote,move',
    );
  });

  test('is not replaced if a whole zone of three is away', async () => {
    const model = RepairModel.of('abcabc');
    model.create('t', 12);
    await goneAfterDelay(model, 3, 6).settle();
    expect(model.steps).toEqual([]);
    expect(causes(model)).toEqual([
      expect.stringMatching(/voter 3.*same spread/),
      expect.stringMatching(/3, 6.*same spread/),
    ]);
  });

  test('keeps a partition with one replica, and one that is held for it', async () => {
    const model = withTopic('    ', [4], [1, 2, 4], [2, 3, 4]);
    model.config.repairMode = 'restore';
    goneAfterDelay(model, 4);
    model.write(holdRecords(model.image, topicByName(model.image, 't').topicId, 1, [4]));
    await model.settle();
    expect(model.targets('t')).toBe('4 124 231');
    model.start(4);
    model.sync();
    expect(topicByName(model.image, 't').marks).toBeUndefined();
  });

  test('has the partitions with the fewest copies rebuilt first, 200 at a time', async () => {
    const model = withTopic('     ', ...Array(300).fill([1, 2, 4]), ...Array(5).fill([1, 4]));
    expect(await goneAfterDelay(model, 4).step()).toBe('move');
    expect(model.steps[0].moves.slice(0, 6).map(({ index }) => index)).toEqual([
      300, 301, 302, 303, 304, 0,
    ]);
    expect([model.copies, await model.step()]).toEqual([200, undefined]);
  });

  test('is rebuilt although a slow move goes on, and health names that', async () => {
    const model = withTopic('     ', [1, 2, 3], [1, 2, 3], [1, 2, 4]);
    await model.step();
    expect(model.needs()).toMatchObject([{ isUnderWay: true }]);
    await goneAfterDelay(model, 4).step();
    expect(model.targets('t')).not.toContain('4');
  });

  test('loses a move that was to reach it, unless an operator has chosen it', async () => {
    const model = withTopic('    ', [1, 2, 3]);
    model.topic('u', [1, 2, 3]);
    assign(model, 't', [1, 2, 4]);
    assign(model, 'u', [1, 2, 4], true);
    model.silent.add(3);
    model.config.repairMode = 'restore';
    await goneAfterDelay(model, 4).settle();
    expect([model.targets('t'), model.targets('u')]).toEqual(['124', '123']);
    expect(advice(model)).toEqual([expect.stringContaining('--cancel')]);
  });

  test('lets a drain wait for it if no other broker fits', async () => {
    const model = withTopic('abcc', [1, 2, 3]);
    model.plan((plan) => reassignPartitions(plan, { partitions: [], topics: [], drained: [3] }));
    await goneAfterDelay(model, 4).settle();
    expect(causes(model)).toEqual([expect.stringContaining('no broker can take')]);
    model.start(4);
    model.sync();
    expect(model.partitions[0].replicas).toEqual([1, 2, 4]);
  });

  test('is rebuilt although it had become eligible as the target of a move', async () => {
    const model = withTopic('abcab', [3, 1, 2]);
    model.config.repairMode = 'restore';
    const { topicId } = topicByName(model.image, 't');
    model.write([{ type: 'topic-config', topicId, key: 'min.insync.replicas', value: '2' }]);
    model.crash(1);
    goneAfterDelay(model, 2);
    while (await model.step());
    model.crash(5);
    model.sync();
    model.crash(4);
    expect(model.partitions[0]).toMatchObject({ isr: [3], eligible: [4], adding: [4, 5] });
    for (const rack of 'ab') model.join(rack);
    await model.settle();
    expect(model.partitions[0].isr.toSorted()).toEqual([3, 6, 7]);
  });

  test('waits twice as long for new replicas after each relapse', () => {
    const model = withTopic('    ', [1, 2, 3]);
    const waits = [1, 2, 3].map(() => {
      goneAfterDelay(model, 4).start(4);
      let minutes = 0;
      for (; model.situation().standings.get(4) !== 'trusted'; minutes++) model.nowMs += MINUTE_MS;
      return minutes;
    });
    expect(waits).toEqual([2, 4, 8]);
  });

  test.each(
    [0, 1, 2, 3].flatMap((steps) => [
      [steps, 'its'],
      [steps, 'an empty'],
    ]),
  )(
    'leaves three voters if it returns after %i steps with %s disk, under a new controller',
    async (steps, disk) => {
      const model = goneAfterDelay(withTopic('abcd', [1, 2, 3]), 3);
      for (let count = 0; count < steps; count++) await model.step();
      model.elect();
      if (disk !== 'its') model.wipe(3);
      model.start(3);
      await model.settle();
      expect(model.voters).toHaveLength(3);
      expect([model.isUp(3), model.image.repair?.owedVote]).toEqual([true, undefined]);
    },
  );

  test('gets no vote back that its heir has got while its empty disk was starting', async () => {
    const model = goneAfterDelay(withTopic('abcd', [1, 2, 3]), 3);
    await model.step();
    expect(await emptied(model, 3).step(() => model.crash(3))).toBe('replace');
    await model.settle();
    model.start(3);
    expect(model.voters).toEqual([1, 2, 4]);
  });

  /** The empty disk of node 3 is let in, and its node never joins. */
  async function withLostReplacement() {
    const model = emptied(withTopic('abcab', [1, 2, 3]), 3);
    model.join('c');
    await model.step(() => model.crash(3));
    return model;
  }

  test('passes on a vote whose replacement never joins, and only once', async () => {
    const model = await withLostReplacement();
    expect(model.voters).toEqual([1, 2]);
    await model.settle();
    model.start(3);
    expect(model.voters).toEqual([1, 2, 6]);
  });

  test('does not pass on such a vote after an operator has', async () => {
    const model = await withLostReplacement();
    await model.addVoter(4);
    await model.settle();
    expect([model.voters, causes(model)]).toEqual([[1, 2, 4], []]);
  });

  test('keeps its vote for the operator who has added a voter in its place', async () => {
    const model = withTopic('     ', [1, 2]);
    model.crash(3);
    await model.addVoter(4);
    await model.settle();
    expect(model.voters).toEqual([1, 2, 3, 4]);
    expect(advice(model)).toEqual([expect.stringContaining('"varve quorum remove-voter 3"')]);
  });

  test('still passes it on after an operator has mistyped an id', async () => {
    const model = await withLostReplacement();
    await expect(model.addVoter(44)).rejects.toThrow('no member');
    await model.settle();
    expect(model.voters).toEqual([1, 2, 6]);
  });

  test('passes on both votes if two replacements of five voters never join', async () => {
    const model = RepairModel.of('abcdede', 5);
    model.topic('t', [1, 2, 4], [1, 2, 5]);
    for (const id of [4, 5])
      expect(await emptied(model, id).step(() => model.crash(id))).toBe('replace');
    expect(model.voters).toEqual([1, 2, 3]);
    await model.settle();
    expect(model.voters).toEqual([1, 2, 3, 6, 7]);
  });

  test('leaves a raised replication factor with its other new replica', async () => {
    const model = withTopic('abc', [1]);
    const topics = [{ topic: 't', replicationFactor: 3 }];
    model.plan((plan) => reassignPartitions(plan, { partitions: [], topics, drained: [] }));
    await goneAfterDelay(model, 2).settle();
    expect(model.partitions[0].isr.toSorted()).toEqual([1, 3]);
    expect(causes(model)).toContainEqual(expect.stringContaining('no broker can take'));
  });

  test('is named if the leaders do not answer the controller', () => {
    const model = goneAfterDelay(withTopic('    ', [1, 2, 4]), 4);
    model.silent.add(1);
    expect(causes(model)).toEqual([expect.stringContaining('do not answer the controller')]);
  });

  test('has its heir promoted at once by a new controller', async () => {
    const model = goneAfterDelay(withTopic('abcd', [1, 2]), 3);
    expect([await model.step(), await model.step()]).toEqual(['owe-vote', 'remove-voter']);
    model.elect();
    expect(await model.step()).toBe('promote');
  });

  test('keeps its vote if the heir fails before it is removed', async () => {
    const model = goneAfterDelay(withTopic('abcd', [1, 2]), 3);
    await model.step();
    await model.step(() => model.crash(4));
    expect(model.voters).toEqual([1, 2, 3]);
  });
});

describe('a witness that was given up', () => {
  const giveUp = (model) =>
    model.plan((plan) =>
      giveUpWitnesses(plan, { topic: 't', partition: 0 }, model.partitions[0].partitionEpoch),
    );

  /** Node 2 fails first, then the witness 3, and then the leader. Only the witness stays away. */
  function afterPowerCut(model, returning = [1, 2]) {
    const { topicId } = topicByName(model.image, 't');
    model.write([{ type: 'topic-config', topicId, key: 'min.insync.replicas', value: '2' }]);
    for (const id of [2, 3, 1]) model.crash(id);
    for (const id of returning) model.start(id);
    return model;
  }

  function heldInMove(isAutomatic = true) {
    const model = withTopic('abbc', [1, 2, 3]);
    model.plan((plan) => move(plan, topicByName(model.image, 't'), 0, [1, 2, 4], { isAutomatic }));
    expect(giveUp(afterPowerCut(model))).toBeNull();
    model.sync();
    expect(model.partitions[0]).toMatchObject({ isr: [1, 2, 4], removing: [3] });
    return model;
  }

  test.each([true, false])(
    'is not deleted by an earlier move (automatic: %s), until it is in sync',
    (isAutomatic) => {
      const model = heldInMove(isAutomatic);
      expect(advice(model)).toEqual([expect.stringContaining('drain 3')]);
      model.start(3);
      model.sync();
      expect(model.partitions[0].replicas).toEqual([1, 2, 4]);
    },
  );

  test.each([
    { drained: [4] },
    { topics: [{ topic: 't', replicationFactor: 3 }] },
    { partitions: [{ topic: 't', partition: 0, replicas: [2, 1, 4] }] },
  ])('outlasts a command that does not name its broker: %j', (request) => {
    const model = heldInMove();
    model.join('d');
    model.plan((plan) =>
      reassignPartitions(plan, { partitions: [], topics: [], drained: [], ...request }),
    );
    model.sync();
    expect(model.partitions[0].removing).toContain(3);
  });

  test('is kept if it is new in a move, until its broker is drained', () => {
    const model = withTopic('     ', [1, 2, 3]);
    assign(model, 't', [1, 2, 4]);
    model.write(holdRecords(model.image, topicByName(model.image, 't').topicId, 0, [4]));
    for (const replicas of [[], [1, 2, 5]])
      expect(assign(model, 't', replicas)[0].error.detail).toContain('varve broker drain 4');
    expect(model.partitions[0].replicas).toContain(4);
    model.plan((plan) => reassignPartitions(plan, { partitions: [], topics: [], drained: [4] }));
    expect(model.partitions[0].replicas).not.toContain(4);
  });

  test.each([true, false])('is deleted by the drain that health advises (%s)', (isAutomatic) => {
    const model = heldInMove(isAutomatic);
    model.plan((plan) => reassignPartitions(plan, { partitions: [], topics: [], drained: [3] }));
    expect(model.partitions[0].replicas).toEqual([1, 2, 4]);
  });

  test('is named by health before its node counts as gone', () => {
    const model = afterPowerCut(withTopic('abc', [1, 2, 3]));
    giveUp(model);
    expect(model.situation().standings.get(3)).not.toBe('gone');
    expect(model.needs()).toMatchObject([
      { cause: expect.stringContaining('partitions are held'), nodeIds: [3] },
    ]);
  });

  test('is not replaced by an empty disk without a command', async () => {
    const model = afterPowerCut(withTopic('abc', [1, 2, 3]));
    giveUp(model);
    await emptied(model, 3).settle();
    expect(model.steps).toEqual([]);
    expect(advice(model)[0]).toContain('varve broker replace 3');
  });

  test('stays a witness if the leader would be alone without it', () => {
    const model = afterPowerCut(withTopic('abc', [1, 2, 3]), [1]);
    expect(giveUp(model).detail).toContain('needs half of its replicas');
  });
});

test('a drain whose target is full is not taken back while its broker restarts', async () => {
  const model = withTopic('    ', [1, 2, 3]);
  model.nodes.get(4).totalBytes = 100;
  model.plan((plan) => reassignPartitions(plan, { partitions: [], topics: [], drained: [3] }));
  model.fill(4, 1);
  model.crash(3);
  await model.step();
  expect(model.targets('t')).toBe('124');
});

test.each([
  ['   ', '', 'broker-empty'],
  ['baa', 'c', 'replicas-together'],
])(
  'a disk that is too small for its share is named in place of a rebalance',
  (racks, rack, kind) => {
    const model = RepairModel.of(racks);
    model.create('t', 4, 3, 50);
    model.join(rack, { totalBytes: 100 });
    const advice = () => model.weaknesses().find((each) => each.kind === kind).nextStep;
    expect(advice()).toContain('may not fit on node 4');
    model.nodes.get(4).totalBytes = 1_000;
    expect(advice()).toMatch(/^run "varve cluster rebalance"/);
  },
);

test("balancing says that it waits for an operator's move", () => {
  const model = withTopic('    ', [1, 2, 3]);
  assign(model, 't', [1, 2, 4]);
  expect(causes(model)).toEqual([expect.stringContaining('wait for a move')]);
});

test('a broker that still has a leaving replica is not called empty', () => {
  const model = withTopic('   ', [1, 2], [1, 3]);
  assign(model, 't', [1, 3], true);
  expect(model.weaknesses()).toEqual([]);
});

describe('balancing', () => {
  test('gives new nodes their share of each topic and of its leaders', async () => {
    const model = RepairModel.of('abc');
    for (const name of ['t', 'u', 'v']) model.create(name, 6);
    for (const rack of 'def') model.join(rack);
    await model.settle();
    for (const name of ['t', 'u', 'v']) {
      const targets = model.targets(name).split(' ');
      expect([...targets.join('')].sort().join('')).toBe('111222333444555666');
      expect(
        targets
          .map(([leader]) => leader)
          .sort()
          .join(''),
      ).toBe('123456');
    }
    expect(model.copies).toBe(27);
  });

  test('is off by default, waits for a restarting node, and spares pins and single copies', async () => {
    const model = withTopic('    ', [1], [1], [1]);
    for (const name of ['pinned', 'u', 'v']) model.topic(name, [1, 2, 3]);
    assign(model, 'pinned', [1, 2, 3]);
    model.config.repairMode = 'restore';
    expect(await model.step()).toBeUndefined();
    model.config.repairMode = 'balance';
    model.crash(3);
    model.start(3);
    model.sync();
    expect(await model.step()).toBeUndefined();
    await model.settle();
    expect([model.targets('t'), model.targets('pinned'), counts(model)[3]]).toEqual([
      '1 1 1',
      '123',
      2,
    ]);
  });

  test.each([
    ['their own disks', ['', '']],
    ['one machine', ['m', 'm']],
  ])('counts all moves together against the room on %s', async (_, machines) => {
    const model = RepairModel.of('   ');
    model.create('t', 20, 3, 100);
    for (const machine of machines) model.join(' ', { machine, totalBytes: 1_000 });
    model.nowMs += GONE_MS;
    await model.step();
    expect(model.copies).toBe(machines[0] ? 8 : 16);
    expect(await model.step()).toBeUndefined();
  });

  test('gives nothing to a broker whose report is missing', async () => {
    const model = withTopic('    ', [1, 2, 3], [1, 2, 3]);
    model.silent.add(4);
    await model.settle();
    expect(model.copies).toBe(0);
  });

  test('drops a move whose partition has changed since the decision', async () => {
    const model = withTopic('aabc', [1, 2, 3]);
    await model.step(() => model.crash(3));
    expect(model.isMoving).toBe(false);
  });

  test('ends where racks of unequal size allow no more', async () => {
    const model = RepairModel.of('abcaaa');
    model.create('t', 24);
    await model.settle();
    expect([counts(model), model.copies]).toEqual([[6, 24, 24, 6, 6, 6], 0]);
  });

  test('takes the largest replica that fits from a full broker, which is out of sync', async () => {
    const model = RepairModel.of('    ');
    for (const [name, bytes] of [
      ['huge', 600],
      ['large', 250],
      ['small', 100],
    ]) {
      model.topic(name, [1, 2, 3]);
      model.sizes.set(name, bytes);
    }
    model.nodes.get(3).totalBytes = 1_000;
    model.nodes.get(4).totalBytes = 500;
    model.crash(3);
    model.start(3);
    model.nowMs += GONE_MS;
    expect(await model.step()).toBe('relieve');
    expect(['huge', 'large', 'small'].map((name) => model.targets(name))).toEqual([
      '123',
      '124',
      '123',
    ]);
  });

  test('relieves a disk although a move waits for a node that is gone', async () => {
    const model = withTopic('aaaaa', [1, 2, 3], [1, 2, 3]);
    model.nodes.get(1).totalBytes = 1_000;
    model.sizes.set('t', 480);
    model.topic('x', [2, 3]);
    assign(model, 'x', [2, 5]);
    await goneAfterDelay(model, 5).settle();
    expect([model.usedBytes().get(1), model.targets('x')]).toEqual([480, '25']);
  });

  test('is taken over by an operator, whose move is not automatic', async () => {
    const model = withTopic('aabc', [1, 2, 3]);
    await model.step();
    const marks = () => marksOf(topicByName(model.image, 't'), 0);
    expect(marks()).toMatchObject({ isAutomatic: true, isPinned: false });
    assign(model, 't', [4, 1, 2]);
    expect(marks()).toMatchObject({ isAutomatic: false, isPinned: true });
  });
});

const configure = (model, key: string, value: string) =>
  model.write([
    { type: 'topic-config', topicId: topicByName(model.image, 't').topicId, key, value },
  ]);

describe('a full disk', () => {
  /** Each replica takes a tenth of a disk. */
  function withDisks(racks: string, ...partitions: number[][]) {
    const model = withTopic(racks, ...partitions);
    model.sizes.set('t', 100);
    for (const node of model.nodes.values()) node.totalBytes = 1_000;
    return model;
  }

  function filled(model, ...ids: number[]) {
    for (const id of ids) model.fill(id);
    model.sync();
    return model;
  }

  const inSync = (model) => model.partitions.map(({ isr }) => isr.toSorted().join('')).join(' ');

  test.each(['2', '3'])(
    'is relieved beside another, with min.insync.replicas=%s',
    async (minimum) => {
      const model = withDisks('   ', [3, 1, 2]);
      configure(model, 'min.insync.replicas', minimum);
      await filled(model, 1, 2).settle();
      expect(inSync(model)).toBe('3');
      for (const _ of [4, 5]) model.join(' ');
      await model.settle();
      expect(inSync(model)).toBe('345');
    },
  );

  test('gives the only free broker a replica that is behind, and not the last in sync', async () => {
    const model = withDisks('    ', [1, 2, 3]);
    model.fill(1, 0.92);
    await filled(model, 2, 3).settle();
    expect([inSync(model), model.isMoving]).toEqual(['14', false]);
  });

  test('does not come of a move to a disk that is being refilled', async () => {
    const model = withDisks('    ', [1, 2, 4], [1, 2, 3]);
    model.sizes.set('t', 550);
    for (const id of [1, 2, 3]) model.nodes.get(id).totalBytes = undefined;
    await goneAfterDelay(model, 3).settle();
    expect(await emptied(model, 4).step()).toBe('replace');
    model.nowMs += GONE_MS;
    expect([await model.step(), causes(model)]).toEqual([
      undefined,
      [expect.stringContaining('no other disk stays below 80%')],
    ]);
  });

  test('loses a rebuild that was to reach it, once another broker has room', async () => {
    const model = goneAfterDelay(withDisks('    ', [1, 2, 3]), 3);
    model.config.repairMode = 'restore';
    while (await model.step());
    model.join(' ');
    model.nowMs += GONE_MS;
    expect(causes(filled(model, 4))).toEqual([
      'node 4 has no space to catch up, and other brokers can take the replicas',
    ]);
    await model.settle();
    expect(inSync(model)).toBe('125');
  });

  test('keeps a move that an operator has chosen, which does not stop the relief', async () => {
    const model = withDisks('     ', [1, 2, 3], [1, 2, 4]);
    assign(model, 't', [1, 2, 4]);
    await filled(model, 4).settle();
    expect(model.targets('t')).toMatch(/^124 [^4]+$/);
    expect(model.needs()[0].nextStep).toMatch(/free space on node 4.*--cancel/);
  });

  test('is not exchanged for a leaving replica in the wrong rack', async () => {
    const model = goneAfterDelay(withDisks('abcac', [2, 1, 3]), 3);
    assign(model, 't', [2, 4, 5], true);
    model.config.repairMode = 'restore';
    await filled(model, 5).settle();
    expect(model.targets('t')).toBe('243');
  });

  test('keeps a new replica that is one of too few complete copies', async () => {
    const model = withDisks('      ', [1, 2, 3]);
    configure(model, 'min.insync.replicas', '3');
    model.config.repairMode = 'restore';
    model.crash(2, 3);
    assign(model, 't', [1, 4, 5], true);
    model.crash(5);
    model.start(2);
    model.sync();
    model.crash(2);
    filled(model, 4).start(5);
    model.write(giveUpReplicas(model.image, 2, [{ ...model.partitions[0].topic, partition: 0 }]));
    await model.settle();
    expect(model.partitions[0]).toMatchObject({ isr: [1, 5], eligible: [4] });
    expect(model.needs()).toMatchObject([{ nextStep: 'free space on node 4' }]);
  });

  test('keeps its place in a move that an operator has chosen', async () => {
    const model = withDisks('     ', [1, 2]);
    assign(model, 't', [3, 2]);
    await filled(model, 2).settle();
    expect(model.targets('t')).toBe('32');
  });
});

describe('a broker that cannot use the bucket', () => {
  function withTiers(racks: string, ...partitions: number[][]) {
    const model = withTopic(racks, ...partitions);
    configure(model, 'remote.storage.enable', 'true');
    model.nodes.get(4).lacksBucket = true;
    return model;
  }

  test('gets only replicas of other topics, and health says why', async () => {
    const model = withTiers('    ', ...Array(4).fill([1, 2, 3]));
    model.topic('u', ...Array(4).fill([1, 2, 3]));
    await goneAfterDelay(model, 3).settle();
    expect([model.targets('t'), model.targets('u')].map((all) => all.includes('4'))).toEqual([
      false,
      true,
    ]);
    expect(causes(model)).toContainEqual(expect.stringMatching(/node 4.*cannot use the bucket/));
    model.start(3);
    await model.settle();
    expect(model.targets('t')).not.toContain('4');
  });

  test('is not made the preferred leader of a tiered partition', async () => {
    const model = withTiers('    ', [1, 4], [1, 4]);
    for (const id of [2, 3]) model.silent.add(id);
    await model.settle();
    expect(model.targets('t')).toBe('14 14');
  });

  test('gets a rebuild if no broker can', async () => {
    const model = withTiers('    ', [1, 2, 3]);
    for (const node of model.nodes.values()) node.lacksBucket = true;
    await goneAfterDelay(model, 3).settle();
    expect(model.targets('t')).toBe('124');
  });
});

test('a closed topic is balanced like any other', async () => {
  const model = withTopic('    ', ...Array(4).fill([1, 2, 3]));
  const topic = topicByName(model.image, 't');
  const closed = { ...topic, restore: { isRunning: true } };
  model.image = { ...model.image, topics: model.image.topics.set(topic.topicId, closed) };
  expect(model.weaknesses()).toMatchObject([{ kind: 'broker-empty' }]);
  await model.settle();
  expect(counts(model)).toEqual([3, 3, 3, 3]);
});

describe('health', () => {
  const found = (model) => model.weaknesses().map(({ kind }) => kind);

  test('finds nothing on one machine without racks', () => {
    const model = RepairModel.of('');
    for (const _ of [1, 2, 3]) model.join(' ', { machine: 'm', isVoter: true });
    model.create('t', 3);
    expect(found(model)).toEqual([]);
  });

  test('names what avoidably shares a rack, and a broker that could be filled', () => {
    const model = withTopic('aabc', [1, 2, 3], [1, 2, 3]);
    expect(found(model)).toEqual(['voters-together', 'broker-empty', 'replicas-together']);
    expect(model.weaknesses()[0].nextStep).toMatch(/add-voter 4.*remove-voter 2/);
    expect(found(withTopic('aab', [1, 2, 3]))).toEqual([]);
  });

  test('names two voters, and the observer that spreads them best', () => {
    const model = RepairModel.of('abac', 2);
    expect(model.weaknesses()).toMatchObject([
      { kind: 'voters-too-few', nextStep: 'run "varve quorum add-voter 4"' },
    ]);
    expect(found(RepairModel.of('ab', 2))).toEqual(['voters-too-few']);
    expect(found(RepairModel.of('a', 1))).not.toContain('voters-too-few');
  });

  test('names a list of voters most of which have left', () => {
    const model = RepairModel.of('abcabc', 6);
    const leave = (nodeId) => {
      model.crash(nodeId);
      model.members.delete(nodeId);
      const { brokerEpoch } = model.image.brokers.get(nodeId);
      model.write([{ type: 'unregister-broker', nodeId, brokerEpoch }]);
      return found(model).includes('voter-list-outdated');
    };
    expect([1, 2].map(leave)).toEqual([false, true]);
  });

  test('names a voter that is no broker any more', () => {
    const model = RepairModel.of('   ');
    model.members.set(9, { nodeId: 9, directoryId: 'd9', role: 'voter' });
    expect(found(model)).toEqual(['voter-missing']);
  });
});
