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
