import { expect, test } from 'vitest';
import { ChangePlan } from '../../../../../src/core/controller/change-plan.ts';
import { electLeaders } from '../../../../../src/core/controller/partitions/elect-leaders.ts';
import { reassignPartitions } from '../../../../../src/core/controller/partitions/reassign-partitions.ts';
import { ClusterMetadata } from '../../../../support/cluster-metadata.ts';

function cluster(...partitions) {
  const made = ClusterMetadata.formed();
  for (const id of [1, 2, 3]) made.register(id, 'i');
  made.topic('t', ...partitions);
  const elect = (isUnclean, ...indexes) =>
    made.decide((image, position) => {
      const plan = new ChangePlan(image, position);
      const asked = indexes.map((partition) => ({ topic: 't', partition }));
      const response = electLeaders(plan, { partitions: asked, isUnclean });
      return { records: plan.records, response };
    });
  const told = (elected) =>
    elected.map(({ partition, leader, error }) => `${partition}: ${error?.error.name ?? leader}`);
  return { made, elect: (...args) => told(elect(...args)) };
}

test('partitions get their preferred leaders back', () => {
  const { made, elect } = cluster([1, 2], [2, 1], [3, 2]);
  made.fence(1);
  expect(made.leaders).toEqual(['2@1', '2@0', '3@0']);
  expect(elect(false, 0, 1, 7)).toEqual([
    '0: PREFERRED_LEADER_NOT_AVAILABLE',
    '1: ELECTION_NOT_NEEDED',
    '7: UNKNOWN_TOPIC_OR_PARTITION',
  ]);
  made.fence(3);
  made.heartbeat(3);
  expect(made.leaders[2]).toBe('2@1');
  expect(elect(false)).toEqual([
    '0: PREFERRED_LEADER_NOT_AVAILABLE',
    '2: PREFERRED_LEADER_NOT_AVAILABLE',
  ]);
});

test('a replica that may lack records leads only where nobody else can, and when that is asked for', () => {
  const { made, elect } = cluster([1, 2, 3], [2, 3], [1]);
  // 2 and 3 leave while others are in sync: what came after them they do not have.
  made.fence(2);
  made.heartbeat(2);
  made.fence(3);
  made.fence(1);
  expect(made.leaders[0]).toMatch(/^none/);
  const before = made.image;
  expect(elect(true, 1)).toEqual(['1: ELECTION_NOT_NEEDED']);
  expect(elect(true, 2)).toEqual(['2: ELIGIBLE_LEADERS_NOT_AVAILABLE']);
  expect(made.image).toBe(before);
  expect(elect(true, 0)).toEqual(['0: 2']);
  const [{ partitions }] = [...made.image.topics.values()];
  expect(partitions[0]).toMatchObject({ leader: 2, isr: [2], eligible: [] });
});

test('of several candidates the first of a complete ranking leads', () => {
  const { made, elect } = cluster([1, 2, 3]);
  made.register(4, 'i');
  const plan = new ChangePlan(made.image, made.image.position);
  const move = { topic: 't', partition: 0, replicas: [4, 2, 3] };
  reassignPartitions(plan, { partitions: [move], topics: [], drained: [] });
  made.write(plan.records);
  made.fence(2);
  made.heartbeat(2);
  made.fence(3);
  made.fence(1);
  expect(elect(true, 0)).toEqual(['0: ELIGIBLE_LEADERS_NOT_AVAILABLE']);
  const leaderBy = (replicas) => {
    const rankings = [{ topic: 't', partition: 0, replicas }];
    const again = new ChangePlan(made.image, made.image.position);
    return electLeaders(again, { partitions: rankings, isUnclean: true, rankings })[0].leader;
  };
  // Broker 4 has come into service since the third ranking, and broker 3 has left since the fourth.
  expect([[2, 4], [4, 2], [2], [3, 2, 4]].map(leaderBy)).toEqual([2, 4, null, null]);
});
