import { expect, test } from 'vitest';
import { ConnectionWorld } from '../connection-world.ts';

const describe = async (world, version, groups) =>
  (await world.ask('DescribeGroups', version, { groups, includeAuthorizedOperations: true }))
    .groups;

/** A group with one static member, which waits for its part. */
async function joined() {
  const world = await ConnectionWorld.open();
  await world.ask('FindCoordinator', 0, { key: 'g' });
  const member = await world.ask('JoinGroup', 5, {
    groupId: 'g',
    sessionTimeoutMs: 10_000,
    rebalanceTimeoutMs: 10_000,
    memberId: '',
    groupInstanceId: 'i',
    protocolType: 'consumer',
    protocols: [{ name: 'range', metadata: Buffer.from('says') }],
  });
  return { world, ...member };
}

test.each([0, 4, 5, 6])(
  'version %i tells the members and their parts when all have theirs',
  async (version) => {
    const { world, memberId, generationId } = await joined();
    const [preparing] = await describe(world, version, ['g']);
    expect(preparing).toMatchObject({
      errorCode: 0,
      groupState: 'CompletingRebalance',
      protocolType: 'consumer',
      members: [{ memberId, memberAssignment: new Uint8Array(0) }],
    });
    await world.ask('SyncGroup', 3, {
      groupId: 'g',
      generationId,
      memberId,
      groupInstanceId: 'i',
      assignments: [{ memberId, assignment: Buffer.from('part') }],
    });
    const [stable] = await describe(world, version, ['g']);
    expect(stable).toMatchObject({ groupId: 'g', groupState: 'Stable', protocolData: 'range' });
    expect(stable.members).toEqual([
      {
        memberId,
        clientId: 'me',
        clientHost: '127.0.0.1',
        groupInstanceId: version >= 4 ? 'i' : null,
        memberMetadata: Uint8Array.from(Buffer.from('says')),
        memberAssignment: Uint8Array.from(Buffer.from('part')),
      },
    ]);
  },
);

test('a group that nobody knows is dead, later it is not found', async () => {
  const { world } = await joined();
  const dead = { errorCode: 0, groupState: 'Dead', members: [] };
  expect(await describe(world, 5, ['who'])).toMatchObject([dead]);
  expect(await describe(world, 6, ['who'])).toMatchObject([{ errorCode: 69 }]);
});
