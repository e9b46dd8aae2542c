import { expect, test } from 'vitest';
import { groupWorld, numbers, valuesOf } from './group-world.ts';

test('a batch in which the loop is left comes again, from after the last commit', async () => {
  const { send, join, pass, run } = await groupWorld();
  await send(numbers(0, 5));
  const member = join();
  const work = async () => {
    for await (const { records } of member.batches()) return await member.commit(records[1]);
  };
  await run(work());
  const values = valuesOf(member);
  await pass(1_000);
  expect(values).toEqual([2, 3, 4]);
});

test('begin holds the offset back after the loop has moved on, until finish', async () => {
  const { send, join, pass, offsets } = await groupWorld();
  await send(numbers(0, 5));
  const member = join();
  const records = [];
  void (async () => {
    for await (const record of member) {
      if (records.push(record) === 3) member.begin(record);
    }
  })();
  await pass(1_000);
  expect(await offsets()).toEqual([2]);
  member.finish(records[2]);
  await pass(1_000);
  expect(await offsets()).toEqual([5]);
});

test('giveUp brings a record again with all that follow it', async () => {
  const { send, join, pass } = await groupWorld();
  await send(numbers(0, 4));
  const member = join({ commit: 'manual' });
  const records = [];
  void (async () => {
    for await (const record of member) {
      if (records.push(record) === 4) member.giveUp(records[1]);
    }
  })();
  await pass(1_000);
  expect(records.map(({ value }) => value)).toEqual([0, 1, 2, 3, 1, 2, 3]);
});

test('a signal ends the loop with its reason, also amid a batch', async () => {
  const { send, join, failure } = await groupWorld();
  await send(numbers(0, 4));
  const controller = new AbortController();
  const seen = [];
  const work = async () => {
    for await (const { value } of join({ signal: controller.signal })) {
      if (seen.push(value) === 2) controller.abort(new Error('enough'));
    }
  };
  expect([(await failure(work())).message, seen]).toEqual(['enough', [0, 1]]);
});

test('a commit of the next offset, as in other clients, is refused and skips nothing', async () => {
  const { send, join, pass, run } = await groupWorld();
  await send(numbers(0, 3));
  const member = join({ commit: 'manual' });
  const work = async () => {
    for await (const record of member)
      await member.commit({ ...record, offset: record.offset + 1 });
  };
  await expect(run(work())).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' });
  await run(member.close());
  const values = valuesOf(join());
  await pass(2_000);
  expect(values).toEqual([0, 1, 2]);
});

test('a record may be committed after its partition was given back and has returned', async () => {
  const { send, join, pass, run, offsets } = await groupWorld();
  await send(numbers(0, 5));
  const member = join({ commit: 'manual' });
  const third = async () => {
    for await (const record of member) if (record.value === 2) return record;
  };
  const record = await run(third());
  await pass(120_000);
  const again = member[Symbol.asyncIterator]();
  expect((await run(again.next())).value.offset).toBe(0);
  await run(member.commit(record));
  expect(await offsets()).toEqual([3]);
});
