import { expect, test } from 'vitest';
import { Errors } from '../../../../../src/base/model/errors.ts';
import { brokerEpoch, NO_BROKER_EPOCH, nodeId } from '../../../../../src/base/model/ids.ts';
import { changeIsr } from '../../../../../src/core/controller/partitions/change-isr.ts';
import { ClusterMetadata } from '../../../../support/cluster-metadata.ts';

/** Brokers 1 to 3 with one partition that 1 leads; `ask` asks for its followers in sync. */
function leading() {
  const cluster = ClusterMetadata.formed();
  for (const id of [1, 2, 3]) cluster.register(id, 'i');
  cluster.topic('t', [1, 2, 3]);
  const partition = () => [...cluster.image.topics.values()][0].partitions[0];
  const epochOf = (id) => cluster.broker(id).brokerEpoch;
  const leaving = new Set();
  const ask = (followers, more = {}, broker = {}) => {
    const [topicId] = cluster.image.topics.keys();
    const { leaderEpoch, partitionEpoch } = partition();
    const members = followers.map((id) =>
      typeof id === 'number' ? { nodeId: nodeId(id), brokerEpoch: epochOf(id) } : id,
    );
    const change = { topicId, partition: 0, leaderEpoch, partitionEpoch, followers: members };
    const request = { nodeId: nodeId(1), brokerEpoch: epochOf(1), ...broker };
    const changes = [{ ...change, ...more }];
    return cluster.decide((image) => changeIsr(image, { ...request, changes }, leaving))[0].name;
  };
  return { cluster, partition, epochOf, ask, leaving };
}

test('a leader takes followers out of the in-sync set and in again', () => {
  const { partition, ask } = leading();
  expect(ask([3])).toBe('NONE');
  expect(partition()).toMatchObject({ isr: [1, 3], eligible: [], partitionEpoch: 1, leader: 1 });
  expect(ask([])).toBe('NONE');
  // From here on nothing new is safe, so 3 has all that is.
  expect(partition()).toMatchObject({ isr: [1], eligible: [3], partitionEpoch: 2 });
  expect(ask([2])).toBe('NONE');
  expect(partition()).toMatchObject({ isr: [1, 2], eligible: [], partitionEpoch: 3 });
});

test('a request that changes nothing rules out those before it', () => {
  const { partition, ask } = leading();
  const { partitionEpoch } = partition();
  expect(ask([2, 3])).toBe('NONE');
  expect(partition().partitionEpoch).toBe(partitionEpoch + 1);
  expect(ask([3], { partitionEpoch })).toBe('INVALID_UPDATE_VERSION');
  expect(partition().isr).toEqual([1, 2, 3]);
});

test('only the newest leadership changes the set', () => {
  const { cluster, partition, epochOf, ask } = leading();
  expect(ask([3], {}, { nodeId: nodeId(2), brokerEpoch: epochOf(2) })).toBe('FENCED_LEADER_EPOCH');
  const { partitionEpoch } = partition();
  cluster.fence(1);
  expect(partition().leader).toBe(2);
  expect(ask([3], { partitionEpoch })).toBe('FENCED_LEADER_EPOCH');
  cluster.heartbeat(1);
  expect(ask([1, 3], {}, { nodeId: nodeId(2), brokerEpoch: epochOf(2) })).toBe('NONE');
  cluster.fence(2);
  expect(partition().leader).toBe(1);
  expect(ask([3], { partitionEpoch })).toBe('INVALID_UPDATE_VERSION');
  expect(() => ask([3], {}, { brokerEpoch: brokerEpoch(99) })).toThrow(
    expect.objectContaining({ error: Errors.STALE_BROKER_EPOCH }),
  );
});

test('a follower joins only as the incarnation that has caught up, and while it is in service', () => {
  const { cluster, partition, epochOf, ask } = leading();
  const before = epochOf(3);
  cluster.register(3, 'second', { isFenced: true });
  expect(partition().isr).toEqual([1, 2]);
  expect(ask([2, { nodeId: nodeId(3), brokerEpoch: before }])).toBe('INELIGIBLE_REPLICA');
  expect(ask([2, 3])).toBe('INELIGIBLE_REPLICA');
  cluster.heartbeat(3);
  expect(ask([2, { nodeId: nodeId(3), brokerEpoch: before }])).toBe('INELIGIBLE_REPLICA');
  const unheard = (id) => ({ nodeId: nodeId(id), brokerEpoch: NO_BROKER_EPOCH });
  expect(ask([2, unheard(3)])).toBe('INELIGIBLE_REPLICA');
  expect(partition().isr).toEqual([1, 2]);
  expect(ask([unheard(2), 3])).toBe('NONE');
  expect(partition().isr).toEqual([1, 2, 3]);
});

test('a broker that holds no replica cannot be in sync', () => {
  const { cluster, ask } = leading();
  cluster.register(4, 'i');
  expect(ask([2, 4])).toBe('INVALID_REQUEST');
});

test('a broker that is being fenced may stay in the set, but not return to it', () => {
  const { ask, leaving } = leading();
  leaving.add(3);
  expect([ask([3]), ask([2]), ask([2, 3])]).toEqual(['NONE', 'NONE', 'INELIGIBLE_REPLICA']);
});
