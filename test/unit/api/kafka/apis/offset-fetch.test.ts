import { expect, test } from 'vitest';
import { ConnectionWorld } from '../connection-world.ts';

const outside = {
  groupId: 'g',
  generationIdOrMemberEpoch: -1,
  memberId: '',
  groupInstanceId: null,
  retentionTimeMs: -1,
};

async function withOffsets() {
  const world = await ConnectionWorld.open();
  await world.world.createTopic('t', 3);
  await world.ask('FindCoordinator', 0, { key: 'g' });
  const commit = (topic, partitionIndex, committedOffset, version = 9) =>
    world.ask('OffsetCommit', version, {
      ...outside,
      topics: [
        {
          name: topic,
          partitions: [
            { partitionIndex, committedOffset, committedLeaderEpoch: 4, committedMetadata: 'm' },
          ],
        },
      ],
    });
  const fetch = async (version, topics, groupId = 'g') => {
    const group = { groupId, memberId: null, memberEpoch: -1, topics };
    const asked = { groupId, topics, groups: [group], requireStable: false };
    const response = await world.ask('OffsetFetch', version, asked);
    return version >= 8 ? response.groups[0] : response;
  };
  return { world, commit, fetch };
}

const asked = [{ name: 't', partitionIndexes: [0, 1] }];

test.each([1, 2, 5, 7, 8, 9])('version %i tells what was committed', async (version) => {
  const { commit, fetch } = await withOffsets();
  expect((await commit('t', 1, 7)).topics[0].partitions).toEqual([
    { partitionIndex: 1, errorCode: 0 },
  ]);
  const { topics } = await fetch(version, asked);
  expect(topics[0].partitions).toMatchObject([
    { partitionIndex: 0, committedOffset: -1, metadata: '', errorCode: 0 },
    { partitionIndex: 1, committedOffset: 7, metadata: 'm', errorCode: 0 },
  ]);
  if (version >= 5) expect(topics[0].partitions[1].committedLeaderEpoch).toBe(4);
});

test('without topics all is told, also after the power was cut', async () => {
  const { world, commit, fetch } = await withOffsets();
  for (const partition of [0, 2]) await commit('t', partition, 5 + partition, 2);
  const all = async (from) =>
    (await from(9, null)).topics.map(({ name, partitions }) => [
      name,
      partitions.map((each) => each.committedOffset).sort(),
    ]);
  expect(await all(fetch)).toEqual([['t', [5, 7]]]);
  await world.world.crashAndStart();
  const again = new ConnectionWorld(world.world);
  const groups = [{ groupId: 'g', memberId: null, memberEpoch: -1, topics: null }];
  const told = await again.ask('OffsetFetch', 9, { groups, requireStable: true });
  expect(await all(async () => told.groups[0])).toEqual([['t', [5, 7]]]);
});

test('offsets can be deleted, and groups with them', async () => {
  const { world, commit, fetch } = await withOffsets();
  for (const partition of [0, 1]) await commit('t', partition, 5);
  const partitions = [{ partitionIndex: 1 }];
  const gone = await world.ask('OffsetDelete', 0, {
    groupId: 'g',
    topics: [{ name: 't', partitions }],
  });
  expect(gone.topics[0].partitions).toEqual([{ partitionIndex: 1, errorCode: 0 }]);
  expect((await fetch(9, null)).topics[0].partitions).toHaveLength(1);
  const list = async () =>
    (await world.ask('ListGroups', 5, { statesFilter: ['empty'], typesFilter: [] })).groups;
  expect(await list()).toMatchObject([{ groupId: 'g', groupState: 'Empty', groupType: 'classic' }]);
  const names = { groupsNames: ['g', 'who'] };
  expect((await world.ask('DeleteGroups', 2, names)).results).toEqual([
    { groupId: 'g', errorCode: 0 },
    { groupId: 'who', errorCode: 69 },
  ]);
  expect(await list()).toEqual([]);
  const missing = await world.ask('OffsetDelete', 0, { groupId: 'g', topics: [] });
  expect(missing.errorCode).toBe(69);
});
