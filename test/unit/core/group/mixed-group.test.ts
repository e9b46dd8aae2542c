import { expect, test } from 'vitest';
import { Errors } from '../../../../src/base/model/errors.ts';
import { assignedPartitions } from '../../../../src/core/group/consumer-protocol.ts';
import {
  heartbeatMixed,
  joinMixed,
  leaveMixed,
  syncMixed,
} from '../../../../src/core/group/mixed-group.ts';
import { checkCommit } from '../../../../src/core/group/modern-queries.ts';
import { classicJoin, subscription } from './mixed-fixtures.ts';
import { beat, groupWith, join, settings, topic, topicsOf } from './modern-fixtures.ts';

const old = { memberId: 'old', instanceId: null };
const refusal = (error) => expect.objectContaining({ error });

/** A modern group whose first member reads another topic. */
function mixed() {
  const group = groupWith(topicsOf(topic('t', 2)));
  group.ask(join('first', ['other']));
  /** Joins and syncs. Returns the generation and the partitions. */
  const round = (request) => {
    const { records, response } = joinMixed(group.state, request, group.topics, settings);
    group.apply(records);
    const { assignment } = syncMixed(group.state, { ...request, ...response }, group.topics);
    return [response.generation, assignedPartitions(assignment).map((each) => each.partition)];
  };
  return {
    group,
    round,
    heartbeat: (generation) => heartbeatMixed(group.state, old, generation).name,
  };
}

test('a modern member gets a partition only after the classic one has joined without it', () => {
  const { group, round, heartbeat } = mixed();
  expect(round(classicJoin(''))).toEqual([2, [0, 1]]);
  expect(heartbeat(2)).toBe('NONE');
  group.ask(join('new', ['t']));
  expect(heartbeat(2)).toBe('REBALANCE_IN_PROGRESS');
  expect(round(classicJoin('old', [0, 1]))).toEqual([2, [0]]);
  expect(group.ask(beat('new', 3)).assignment).toBeNull();
  expect(round(classicJoin('old', [0]))).toEqual([3, [0]]);
  expect([...group.ask(beat('new', 3)).assignment.values()]).toEqual([[1]]);
  expect(heartbeat(3)).toBe('NONE');
});

test('a classic member is asked to join again when its partition is free', () => {
  const { group, round, heartbeat } = mixed();
  group.ask(join('new', ['t']));
  expect(round(classicJoin(''))).toEqual([3, []]);
  expect(heartbeat(3)).toBe('NONE');
  group.ask(beat('new', 2, { ownedPartitions: [] }));
  expect(heartbeat(3)).toBe('REBALANCE_IN_PROGRESS');
  expect(round(classicJoin('old'))).toEqual([3, [1]]);
});

test('a static member keeps its partitions when it restarts with the other protocol', () => {
  const { group, round } = mixed();
  const named = { instanceId: 'i' };
  round(classicJoin('', [], named));
  expect([...group.ask(join('new', ['t'], named)).assignment.values()]).toEqual([[0, 1]]);
  expect(() => round(classicJoin('old', [], named))).toThrow(refusal(Errors.FENCED_INSTANCE_ID));
  expect(round(classicJoin('', [], named))).toEqual([2, [0, 1]]);
});

test('classic members are refused with errors that they know', () => {
  const { group, round, heartbeat } = mixed();
  round(classicJoin(''));
  expect(() => heartbeat(1)).toThrow(refusal(Errors.ILLEGAL_GENERATION));
  expect(() => checkCommit(group.state, 'old', 99, [])).toThrow(refusal(Errors.ILLEGAL_GENERATION));
  expect(() => round(classicJoin('first'))).toThrow(refusal(Errors.UNKNOWN_MEMBER_ID));
  for (const more of [
    { protocolType: 'connect' },
    { protocols: [] },
    { protocols: [{ name: 'range', metadata: subscription() }] },
    { protocols: [{ name: 'sticky', metadata: Buffer.of(1) }] },
  ]) {
    expect(() => round(classicJoin('', [], more))).toThrow(
      refusal(Errors.INCONSISTENT_GROUP_PROTOCOL),
    );
  }
  const { response } = leaveMixed(group.state, [old, old], group.topics);
  expect(response).toEqual([Errors.NONE, Errors.UNKNOWN_MEMBER_ID]);
});
