import { expect, test } from 'vitest';
import { securedWorld } from '../../../../support/secured-world.ts';

const HOLD = { topic: 'b.visits', queue: 'a.q' };
const TO_WORK = { consumer: 'b.visits', group: 'a.q' };

/** Team a has a queue on a topic of team b, which keeps its records for a second. */
async function teams() {
  const world = await securedWorld({ settings: { 'log.retention.check.interval.ms': '500ms' } });
  const { run } = world;
  const own = (team) => ({ operation: 'All', topic: `${team}.*`, group: `${team}.*` });
  const a = await world.user('a', own('a'), { consumer: 'b.visits' });
  const b = await world.user('b', own('b'));
  await run(b.admin().createTopic({ name: 'b.visits', configs: { 'retention.ms': 1_000 } }));
  await run(a.admin().createQueue('a.q', { topics: ['b.visits'] }));
  async function isHeld() {
    const { offset } = await run(b.producer().send({ topic: 'b.visits', value: 'x' }));
    await world.pass(3_000);
    const query = { topic: 'b.visits', partition: 0, at: 'earliest' };
    return (await run(b.admin().listOffsets([query])))[0].offset <= offset;
  }
  return { ...world, a: a.admin(), b: b.admin(), isHeld };
}

test.each([
  ['a revocation', (admin, call) => admin.revoke({ user: 'a', consumer: 'b.visits' }, call)],
  [
    'a denial',
    (admin, call) => admin.grant({ user: '*', deny: true, operation: 'Read', group: 'a.q' }, call),
  ],
  ['a filter', (admin, call) => admin.deleteAcls({ principal: 'a' }, call)],
  ['a deletion', (admin, call) => admin.deleteUser('a', call)],
])(
  '%s that takes the last reader ends the hold once it is confirmed, until there is another',
  async (name, change) => {
    const world = await teams();
    expect(await world.failure(change(world.admin, {}))).toMatchObject({ reason: 'unconfirmed' });
    expect(await world.isHeld()).toBe(true);
    await world.run(change(world.admin, { force: true }));
    await world.cluster.killNode(1).then(() => world.cluster.startNode(1));
    expect(await world.isHeld()).toBe(false);
    expect((await world.run(world.admin.describeQueue('a.q'))).unheldTopics).toEqual(['b.visits']);
    await world.grant('CN=worker', { ...TO_WORK, host: '10.0.0.7' });
    expect(await world.isHeld()).toBe(name !== 'a denial');
  },
);

test('the hold stays while one reader is left, and the ACLs of deleted users do not count', async () => {
  const { run, admin, user, isHeld } = await teams();
  await user('worker', TO_WORK);
  await run(admin.deleteUser('a'));
  expect(await isHeld()).toBe(true);
  await run(admin.deleteUser('worker', { onHoldsEnd() {} }));
  expect(await isHeld()).toBe(false);
});

test('a program can refuse a change that would end a hold', async () => {
  const { admin, failure, isHeld } = await teams();
  const onHoldsEnd = (holds) => Promise.reject(holds);
  expect(await failure(admin.deleteUser('a', { onHoldsEnd }))).toEqual([HOLD]);
  expect(await isHeld()).toBe(true);
});

test('a hold for which an admin has asked outlives all readers', async () => {
  const { run, admin, a, isHeld } = await teams();
  for (const each of [admin, a]) await run(each.createQueue('a.q', { topics: ['b.visits'] }));
  await run(admin.deleteUser('a'));
  expect(await isHeld()).toBe(true);
});

test('no hold ends while rights are not enforced', async () => {
  const { run, admin, isHeld } = await teams();
  await run(admin.alterBrokerConfigs({ set: { 'access.mode': 'audit' } }, { force: true }));
  await run(admin.deleteUser('a'));
  await run(admin.alterBrokerConfigs({ set: { 'access.mode': 'enforce' } }));
  expect(await isHeld()).toBe(true);
});

test('the owner of a topic sees what holds it, and lifts that for good', async () => {
  const { run, a, b, isHeld } = await teams();
  expect(await run(a.listRetentionHolds())).toEqual([]);
  expect(await run(b.listRetentionHolds({ endedBy: { deletedUsers: ['a'] } }))).toEqual([]);
  expect(await run(b.listRetentionHolds())).toEqual([HOLD]);
  await run(
    b.alterConfigs([{ name: 'b.visits', set: { 'retention.ignored.queues': 'a.q' } }], {
      force: true,
    }),
  );
  await run(a.createQueue('a.q', { topics: ['b.visits'] }));
  expect(await isHeld()).toBe(false);
  expect(await run(b.listRetentionHolds())).toEqual([]);
});
