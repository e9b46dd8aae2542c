import { expect, test } from 'vitest';
import { nodeId } from '../../../../../src/base/model/ids.ts';
import { ChangePlan } from '../../../../../src/core/controller/change-plan.ts';
import { changeIsr } from '../../../../../src/core/controller/partitions/change-isr.ts';
import { reassignPartitions } from '../../../../../src/core/controller/partitions/reassign-partitions.ts';
import { createPartitions } from '../../../../../src/core/controller/topics/change-topics.ts';
import { ClusterMetadata } from '../../../../support/cluster-metadata.ts';

/** Brokers 1 to 5, of which 5 is down, and a topic `t` with these replicas. */
function cluster(...partitions) {
  const made = ClusterMetadata.formed();
  for (const id of [1, 2, 3, 4, 5]) made.register(id, 'i', { isFenced: id === 5 });
  made.topic('t', ...partitions);
  const ask = (request) =>
    made.decide((image, position) => {
      const plan = new ChangePlan(image, position);
      const all = { partitions: [], topics: [], drained: [], ...request };
      const response = reassignPartitions(plan, all);
      return { records: plan.records, response };
    });
  const partition = (index) => [...made.image.topics.values()][0].partitions[index];
  return {
    made,
    partition,
    move: (index, ...replicas) =>
      ask({ partitions: [{ topic: 't', partition: index, replicas }] })[0],
    factor: (replicationFactor) => ask({ topics: [{ topic: 't', replicationFactor }] }),
    drain: (id) => ask({ drained: [nodeId(id)] }),
    /** Their leader has them in sync. */
    inSync: (index, ...ids) => {
      const [topicId] = made.image.topics.keys();
      const { leader, leaderEpoch, partitionEpoch } = partition(index);
      const epochOf = (id) => made.broker(id).brokerEpoch;
      const followers = ids.map((id) => ({ nodeId: nodeId(id), brokerEpoch: epochOf(id) }));
      const change = { topicId, partition: index, leaderEpoch, partitionEpoch, followers };
      const request = { nodeId: leader, brokerEpoch: epochOf(leader), changes: [change] };
      return made.decide((image) => changeIsr(image, request))[0].name;
    },
    show: (index) => {
      const { replicas, adding, removing, isr, leader } = partition(index);
      return `${leader} of [${replicas}] +[${adding}] -[${removing}] in sync [${isr}]`;
    },
  };
}

test('a partition moves when all its new replicas are in sync, and not before', () => {
  const { move, inSync, show } = cluster([1, 2]);
  expect(move(0, 3, 4)).toMatchObject({ replicas: [3, 4] });
  expect(show(0)).toBe('1 of [3,4,1,2] +[3,4] -[1,2] in sync [1,2]');
  expect(inSync(0, 2, 3)).toBe('NONE');
  expect(show(0)).toBe('1 of [3,4,1,2] +[3,4] -[1,2] in sync [3,1,2]');
  expect(inSync(0, 2, 3, 4)).toBe('NONE');
  expect(show(0)).toBe('3 of [3,4] +[] -[] in sync [3,4]');
});

test('a move is taken back, or goes elsewhere', () => {
  const { move, inSync, show } = cluster([1, 2]);
  expect(move(0).error.error.name).toBe('NO_REASSIGNMENT_IN_PROGRESS');
  move(0, 1, 3);
  inSync(0, 2);
  expect(move(0, 1, 4)).toMatchObject({ replicas: [1, 4] });
  expect(show(0)).toBe('1 of [1,4,2] +[4] -[2] in sync [1,2]');
  expect(move(0)).toMatchObject({ replicas: [1, 2] });
  expect(show(0)).toBe('1 of [1,2] +[] -[] in sync [1,2]');
});

test('a topic with one replica takes records while it gets more', () => {
  const { made, factor, partition, inSync, show } = cluster([1], [2], [1]);
  factor(3);
  expect([0, 1, 2].map((index) => partition(index).replicas.length)).toEqual([3, 3, 3]);
  // Two in sync are the minimum of three replicas: that begins with the third.
  expect(partition(0)).toMatchObject({ isr: [1], eligible: [], leader: 1 });
  const [, second, third] = partition(0).replicas;
  inSync(0, second, third);
  expect(show(0)).toBe(`1 of [1,${second},${third}] +[] -[] in sync [1,${second},${third}]`);
  const loads = new Map();
  for (const { replicas } of [...made.image.topics.values()][0].partitions) {
    for (const node of replicas) loads.set(node, (loads.get(node) ?? 0) + 1);
  }
  // Nine replicas on the four brokers in service.
  expect([...loads.values()].toSorted()).toEqual([2, 2, 2, 3]);
});

test('a move goes on when the replication factor is set, and a raise can be taken back', () => {
  const { move, factor, show } = cluster([1, 2], [1]);
  move(0, 1, 3);
  factor(2);
  expect(show(0)).toBe('1 of [1,3,2] +[3] -[2] in sync [1,2]');
  factor(1);
  expect(show(1)).toBe('1 of [1] +[] -[] in sync [1]');
});

test('new partitions get as many replicas as a moving one will have', () => {
  const { made, move, partition } = cluster([1, 2]);
  move(0, 1, 3);
  made.decide((image, position) => {
    const plan = new ChangePlan(image, position);
    const context = { config: { maxPartitionsPerTopic: 10 }, voters: [] };
    const response = createPartitions(plan, [{ name: 't', totalCount: 2 }], context);
    return { records: plan.records, response };
  });
  expect(partition(1).replicas).toHaveLength(2);
});

test('fewer replicas are those in sync', () => {
  const { made, factor, show } = cluster([1, 2, 3]);
  made.fence(1);
  factor(1);
  expect(show(0)).toBe('2 of [2] +[] -[] in sync [2]');
});

test('a lower factor during a move keeps no replica whose broker is away', () => {
  const { made, move, factor, show } = cluster([1, 2]);
  move(0, 1, 3);
  made.fence(1);
  factor(1);
  expect(show(0)).toBe('2 of [3,1,2] +[3] -[1,2] in sync [2]');
  const other = cluster([1, 2]);
  other.move(0, 1, 3);
  for (const id of [1, 3]) other.made.fence(id);
  other.factor(1);
  expect(other.show(0)).toBe('2 of [2] +[] -[] in sync [2]');
});

test('a topic may keep its replication factor while brokers are away', () => {
  const { factor } = cluster([1, 2, 3, 4, 5]);
  expect(factor(5)).toEqual([{ topic: 't', partition: 0, replicas: [1, 2, 3, 4, 5] }]);
});

test('no replica goes while too few of those that stay are in sync', () => {
  const { move, inSync, show } = cluster([1, 2, 3]);
  inSync(0, 3);
  move(0, 1, 2);
  // With 3 there are two copies of each record, without it there would be one.
  expect(show(0)).toBe('1 of [1,2,3] +[] -[3] in sync [1,3]');
  inSync(0, 2, 3);
  expect(show(0)).toBe('1 of [1,2] +[] -[] in sync [1,2]');
});

test('a move is not taken back while one of its new replicas is needed', () => {
  const { made, move, inSync, show } = cluster([1, 2]);
  move(0, 1, 3, 4);
  inSync(0, 3);
  expect(show(0)).toBe('1 of [1,3,4,2] +[3,4] -[2] in sync [1,3]');
  expect(move(0).error.detail).toBe(
    't-0 has its newest records on too few brokers without those that an unfinished move is to bring it to; wait until others are in sync',
  );
  inSync(0, 2, 3);
  expect(move(0).error).toBeUndefined();
  move(0, 1, 3, 4);
  // It is not in sync, so nothing is lost with it.
  made.fence(2);
  expect(move(0).error).toBeUndefined();
  expect(show(0)).toBe('1 of [1,2] +[] -[] in sync [1]');
});

test('a drained broker leaves each partition to another in its place', () => {
  const { drain, show } = cluster([1, 2], [3, 1], [2, 3]);
  const moved = drain(1);
  expect(moved).toHaveLength(2);
  expect(moved.every(({ replicas, error }) => error === undefined && !replicas.includes(1))).toBe(
    true,
  );
  expect(moved[0].replicas[1]).toBe(2);
  expect(moved[1].replicas[0]).toBe(3);
  expect(show(2)).toBe('2 of [2,3] +[] -[] in sync [2,3]');
  // What is on its way already is not moved again.
  expect(drain(1)).toEqual([]);
});

test('what cannot be says why and changes nothing', () => {
  const { made, move, factor, drain } = cluster([1, 2, 3, 4]);
  const { image } = made;
  const messages = [
    move(7, 1),
    move(0, 9),
    move(0, 1, 1),
    move(0, 5),
    ...factor(5),
    ...drain(9),
    ...drain(1),
  ].map(({ error }) => error.detail);
  expect(messages).toEqual([
    'there is no partition 7 of topic "t"',
    'replicas [9]: there is no broker 9',
    'replicas [1,1]: a broker can hold one replica of a partition',
    'replicas [5]: none of these brokers is in service',
    'topic "t" cannot have 5 replicas: there are 4 brokers in service',
    'there is no broker 9',
    't-0 cannot leave broker 1: every other broker in service has a replica already; add a broker, or lower the replication factor of the topic from 4',
  ]);
  expect(made.image).toBe(image);
});
