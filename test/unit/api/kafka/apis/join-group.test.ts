import { expect, test } from 'vitest';
import { ConnectionWorld } from '../connection-world.ts';

const static_ = { groupInstanceId: null, reason: null };
const protocols = [{ name: 'range', metadata: Buffer.from('says') }];

/** A client that asks in one version of each API. */
async function client(versions = {}) {
  const world = await ConnectionWorld.open();
  await world.world.createTopic('t', 2);
  const ask = (name, message) => world.ask(name, versions[name] ?? 0, { groupId: 'g', ...message });
  const join = (memberId = '') =>
    ask('JoinGroup', {
      sessionTimeoutMs: 10_000,
      rebalanceTimeoutMs: 20_000,
      memberId,
      ...static_,
      protocolType: 'consumer',
      protocols,
    });
  const member = async () => {
    await ask('FindCoordinator', { key: 'g', keyType: 0, coordinatorKeys: ['g'] });
    const first = await join();
    const joined = first.errorCode === 79 ? await join(first.memberId) : first;
    return { ...joined, generationId: joined.generationId, ...static_ };
  };
  return { world, ask, join, member };
}

test.each([
  [{}],
  [{ JoinGroup: 5, SyncGroup: 3, Heartbeat: 3, LeaveGroup: 3, FindCoordinator: 4 }],
  [{ JoinGroup: 9, SyncGroup: 5, Heartbeat: 4, LeaveGroup: 5, FindCoordinator: 5 }],
])('a member joins, gets its part, and leaves, in versions %o', async (versions) => {
  const { ask, member } = await client(versions);
  const joined = await member();
  expect(joined).toMatchObject({ errorCode: 0, generationId: 1, protocolName: 'range' });
  expect(joined.leader).toBe(joined.memberId);
  expect(joined.memberId).toMatch(/^me-[\w-]{22}$/);
  expect(joined.members).toMatchObject([{ metadata: Uint8Array.from(Buffer.from('says')) }]);
  const assignment = Buffer.from('part');
  const synced = await ask('SyncGroup', {
    ...joined,
    protocolType: 'consumer',
    protocolName: 'range',
    assignments: [{ memberId: joined.memberId, assignment }],
  });
  expect(synced).toMatchObject({ errorCode: 0, assignment: Uint8Array.from(assignment) });
  expect(await ask('Heartbeat', joined)).toMatchObject({ errorCode: 0 });
  expect(await ask('Heartbeat', { ...joined, generationId: 0 })).toMatchObject({ errorCode: 22 });
  const left = await ask('LeaveGroup', { ...joined, members: [joined] });
  expect(left.errorCode).toBe(0);
  expect(await ask('Heartbeat', joined)).toMatchObject({ errorCode: 25 });
});

test('from version 4 on a member first gets its id', async () => {
  const { ask, join } = await client({ JoinGroup: 4 });
  await ask('FindCoordinator', { key: 'g', keyType: 0, coordinatorKeys: [] });
  expect(await join()).toMatchObject({ errorCode: 79, generationId: -1 });
});

test('what cannot be is refused by name', async () => {
  const { ask, join } = await client({ FindCoordinator: 4 });
  expect(await join()).toMatchObject({ errorCode: 16 });
  await ask('FindCoordinator', { key: 'g', keyType: 0, coordinatorKeys: ['g'] });
  const short = { sessionTimeoutMs: 5, rebalanceTimeoutMs: 5, memberId: '', ...static_ };
  const refused = await ask('JoinGroup', { ...short, protocolType: 'consumer', protocols });
  expect(refused).toMatchObject({ errorCode: 26 });
});
