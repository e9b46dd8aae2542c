import { expect, test } from 'vitest';
import { ConnectionWorld } from '../connection-world.ts';

test('a group whose last offset was deleted is still there to be deleted', async () => {
  const world = await ConnectionWorld.open();
  await world.world.createTopic('t');
  await world.ask('FindCoordinator', 0, { key: 'g' });
  const of = (more) => ({ groupId: 'g', topics: [{ name: 't', partitions: [more] }] });
  await world.ask('OffsetCommit', 8, {
    ...of({ partitionIndex: 0, committedOffset: 1, committedMetadata: '' }),
    generationIdOrMemberEpoch: -1,
    memberId: '',
    groupInstanceId: null,
  });
  const { topics } = await world.ask('OffsetDelete', 0, of({ partitionIndex: 0 }));
  expect(topics[0].partitions).toEqual([{ partitionIndex: 0, errorCode: 0 }]);
  const { groups } = await world.ask('ListGroups', 4, { statesFilter: [] });
  expect(groups).toEqual([{ groupId: 'g', protocolType: '', groupState: 'Empty', groupType: '' }]);
  const { results } = await world.ask('DeleteGroups', 2, { groupsNames: ['g'] });
  expect(results).toEqual([{ groupId: 'g', errorCode: 0 }]);
});
