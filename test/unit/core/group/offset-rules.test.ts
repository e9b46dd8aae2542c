import { expect, test } from 'vitest';
import { topicId } from '../../../../src/base/model/ids.ts';
import {
  emptyGroupState,
  offsetsOf,
  replayGroupRecord,
} from '../../../../src/core/group/group-state.ts';
import { currentOffset } from '../../../../src/core/group/offset-keys.ts';
import { commitOffsets, expireGroup, readsTopic } from '../../../../src/core/group/offset-rules.ts';
import { ClusterMetadata } from '../../../support/cluster-metadata.ts';

const DAY = 86_400_000;

/** What a consumer says: version, topics, no user data. */
const subscription = (...topics) => {
  const names = topics.map(
    (topic) => `${'0'.repeat(3)}${topic.length}${Buffer.from(topic).toString('hex')}`,
  );
  return Buffer.from(`0000${`${topics.length}`.padStart(8, '0')}${names.join('')}ffffffff`, 'hex');
};

function world() {
  const cluster = ClusterMetadata.formed();
  cluster.register(1, 'i');
  cluster.topic('a', [1], [1]);
  cluster.topic('b', [1]);
  let state = emptyGroupState;
  const write = (records) => {
    for (const record of records) state = replayGroupRecord(state, record);
  };
  const commit = (topic, partition, offset, atMs = 0, metadata = '') => {
    const one = { partition: { topic, partition }, offset, leaderEpoch: 0, metadata };
    const { records, errors } = commitOffsets('g', [one], cluster.image, 4, atMs);
    write(records);
    return errors[0].name;
  };
  const group = (changedMs, ...subscriptions) =>
    write([
      {
        type: 'classic-group',
        groupId: 'g',
        group: {
          protocolType: 'consumer',
          generation: 1,
          protocol: 'range',
          leaderId: 'm',
          changedMs,
          members: subscriptions.map((each) => ({
            memberId: 'm',
            subscription: each,
            assignment: Buffer.of(),
          })),
        },
      },
    ]);
  return {
    cluster,
    commit,
    group,
    write,
    expire: (nowMs) => write(expireGroup(state, 'g', cluster.image, DAY, nowMs)),
    get left() {
      const offsets = [...offsetsOf(state, 'g').keys()].sort();
      return state.classic.has('g') ? [...offsets, 'the group'] : offsets;
    },
    get offsets() {
      return [...offsetsOf(state, 'g').values()];
    },
  };
}

test('each offset is committed or refused by itself', () => {
  const { commit, offsets } = world();
  expect(commit('a', 1, 5)).toBe('NONE');
  expect(commit('a', 2, 5)).toBe('UNKNOWN_TOPIC_OR_PARTITION');
  expect(commit('c', 0, 5)).toBe('UNKNOWN_TOPIC_OR_PARTITION');
  expect(commit('a', 0, 5, 0, 'größe')).toBe('OFFSET_METADATA_TOO_LARGE');
  expect(offsets).toEqual([]);
});

test('offsets of a group without members expire when it has been empty for long enough', () => {
  const w = world();
  w.commit('a', 0, 5, 10);
  w.group(DAY);
  w.expire(2 * DAY - 1);
  expect(w.left).toEqual(['a-0', 'the group']);
  w.expire(2 * DAY);
  expect(w.left).toEqual([]);
});

test('offsets without a group expire by their own age', () => {
  const w = world();
  w.commit('a', 0, 5, 10);
  w.commit('a', 1, 5, 20);
  w.expire(DAY + 10);
  expect(w.left).toEqual(['a-1']);
});

test('while a group has members, only what they no longer read expires', () => {
  const w = world();
  w.commit('a', 0, 5);
  w.commit('b', 0, 5);
  w.group(0, subscription('a'));
  w.expire(9 * DAY);
  expect(w.left).toEqual(['a-0', 'the group']);
});

test('a topic that is made again does not inherit offsets', () => {
  const w = world();
  w.commit('a', 0, 5);
  w.group(0, subscription('a'));
  const [old] = w.offsets;
  expect(currentOffset(w.cluster.image, old)).toBe(old);
  const { topicId: id } = old;
  w.cluster.write([{ type: 'remove-topic', topicId: id }]);
  expect(currentOffset(w.cluster.image, old)).toBeUndefined();
  w.cluster.write([{ type: 'topic', topicId: topicId('another'.padEnd(22, 'x')), name: 'a' }]);
  expect(currentOffset(w.cluster.image, old)).toBeUndefined();
  w.expire(1);
  expect(w.left).toEqual(['the group']);
});

test('members whose metadata cannot be read may read any topic', () => {
  const isRead = (protocolType, ...subscriptions) => {
    const members = subscriptions.map((each) => ({ subscription: each }));
    const group = { protocolType, members };
    const classic = emptyGroupState.classic.set('g', group);
    return ['a', 'b'].map(readsTopic({ ...emptyGroupState, classic }, 'g'));
  };
  expect(['a', 'b'].map(readsTopic(emptyGroupState, 'g'))).toEqual([false, false]);
  expect(isRead('consumer', subscription('a'))).toEqual([true, false]);
  expect(isRead('consumer', subscription('a'), subscription('b'))).toEqual([true, true]);
  expect(isRead('consumer', subscription('a'), Buffer.of(1))).toEqual([true, true]);
  expect(isRead('connect', Buffer.of(1))).toEqual([true, true]);
});
