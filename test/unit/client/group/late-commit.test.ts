import { expect, test } from 'vitest';
import { groupWorld, numbers, T0 } from './group-world.ts';

/** A member that has left its loop at offset 4, and has given its partition back since. */
async function restingMember() {
  const world = await groupWorld();
  await world.send(numbers(0, 10));
  const member = world.join({ commit: 'manual', sessionTimeoutMs: 3_000 });
  const readSome = async () => {
    for await (const record of member) if (record.offset === 4) return record;
  };
  const record = await world.run(readSome());
  await world.pass(5_000);
  expect(member.assignment).toEqual([]);
  return { ...world, member, record };
}

test('a program may leave its loop, work for longer than a session, and commit then', async () => {
  const { run, member, record, offsets } = await restingMember();
  await run(member.commit({ ...record, offset: 2 }));
  await run(member.commit(record));
  await run(member.commit({ ...record, offset: 1 }));
  expect(await offsets()).toEqual([5]);
  expect((await run(member[Symbol.asyncIterator]().next())).value.offset).toBe(5);
});

test.each([
  ['another member has joined', ({ join }) => void join(), [0]],
  [
    'the offset was moved',
    ({ run, admin }) => run(admin.resetGroupOffsets('g', [{ ...T0, to: { offset: 8 } }])),
    [8],
  ],
  [
    'the topic is another one',
    async ({ cluster, send }) => {
      await cluster.addTopic('t');
      await send(numbers(0, 10));
    },
    [],
  ],
])('such a commit fails if %s', async (_, change, expected) => {
  const world = await restingMember();
  await change(world);
  await world.pass(1_000);
  expect((await world.failure(world.member.commit(world.record))).code).toBe('STALE_MEMBER_EPOCH');
  expect(await world.offsets()).toEqual(expected);
});

test('a member that joins during such a commit makes it fail in the same way', async () => {
  const { member, record, join, failure, offsets } = await restingMember();
  const committing = member.commit(record);
  join();
  expect([(await failure(committing)).code, await offsets()]).toEqual(['STALE_MEMBER_EPOCH', [0]]);
});

test.each([
  ['commit', (member) => member.commit()],
  ['close', (member) => member.close()],
  ['next loop', (member) => member[Symbol.asyncIterator]().next()],
])('a record that is finished so late is stored before the %s is done', async (_, next) => {
  const { run, member, record, offsets, warnings } = await restingMember();
  member.finish(record);
  await run(next(member));
  expect([await offsets(), warnings()]).toEqual([[5], []]);
});

test('records that are finished too late give one warning', async () => {
  const { member, record, join, pass, warnings } = await restingMember();
  join();
  await pass(1_000);
  for (const offset of [3, 4]) member.finish({ ...record, offset });
  await pass(1_000);
  expect(warnings()).toEqual([expect.stringContaining('may come again')]);
});

test('the signal of close ends the wait for such a commit', async () => {
  const { member, record, cluster, pass } = await restingMember();
  await cluster.killNode(1);
  const outcomes = [];
  member.commit(record).catch(({ code }) => outcomes.push(code));
  void member.close({ signal: AbortSignal.abort() }).then(() => outcomes.push('closed'));
  await pass(2_500);
  expect(outcomes.sort()).toEqual(['CLOSED', 'closed']);
});
