import { expect, test } from 'vitest';
import { groupWorld, numbers, T0, valuesOf } from '../group-world.ts';

/** A member that runs records with these keys. Their work ends when the test says so. */
async function running(options, keys, cluster = {}) {
  const world = await groupWorld(1, cluster);
  await world.send(numbers(0, keys.length), (at) => ({ key: keys[at] }));
  const begun = [];
  const calls = new Map();
  const member = world.join();
  const done = member.run(options, ({ offset }, { signal }) => {
    begun.push(offset);
    calls.set(offset, { ...Promise.withResolvers(), signal });
    return calls.get(offset).promise;
  });
  done.catch(() => {});
  const end = async (offset, error) => {
    if (error === undefined) calls.get(offset).resolve();
    else calls.get(offset).reject(error);
    await world.pass(100);
  };
  await world.pass(1_000);
  return { ...world, member, begun, calls, done, end };
}

test('records with one key wait for each other, others do not', async () => {
  const { begun, end } = await running({}, ['a', 'a', 'b', null, null]);
  expect(begun).toEqual([0, 2, 3, 4]);
  await end(0);
  expect(begun).toEqual([0, 2, 3, 4, 1]);
});

test('the order of a partition can be kept, or none', async () => {
  expect((await running({ order: 'partition' }, ['a', 'b'])).begun).toEqual([0]);
  expect((await running({ order: 'none' }, ['a', 'a'])).begun).toEqual([0, 1]);
});

test('no more are worked on at a time than was asked for', async () => {
  const { begun, end } = await running({ concurrency: 2, order: 'none' }, [...'kkkk']);
  expect(begun).toEqual([0, 1]);
  await end(1);
  expect(begun).toEqual([0, 1, 2]);
});

test('after a failure what runs is finished, and only the rest comes again', async () => {
  const { member, begun, done, end, pass } = await running({ concurrency: 2 }, [...'abac']);
  const error = new Error('broken');
  await end(0, error);
  await end(1);
  await expect(done).rejects.toBe(error);
  expect([begun, error.record.offset, Object.keys(error)]).toEqual([[0, 1], 0, []]);
  const values = valuesOf(member);
  await pass(1_000);
  expect(values).toEqual([0, 2, 3]);
});

test('finish passes the record of an error, and no other', async () => {
  const { member, done, end, pass } = await running({ concurrency: 2 }, [...'aab']);
  await end(2, new Error('broken'));
  await end(0);
  member.finish((await done.catch((error) => error)).record);
  const values = valuesOf(member);
  await pass(1_000);
  expect(values).toEqual([1]);
});

test.each([['a text'], [Object.freeze(new Error('frozen'))], [{ record: 'its own' }]])(
  'what a handler throws stays as it is: %s',
  async (thrown) => {
    const { done, end } = await running({}, ['a']);
    await end(0, thrown);
    await expect(done).rejects.toBe(thrown);
    expect(thrown.record?.offset).toBeUndefined();
  },
);

test.each([
  ['leaves out what was finished out of order', {}, [1, 4]],
  ['repeats it if the broker keeps no text', { 'offset.metadata.max.bytes': '0' }, [1, 2, 3, 4]],
])('the next member %s', async (_, settings, expected) => {
  const { member, join, end, pass, run } = await running({}, [...'aabcb'], { settings });
  await end(3);
  await pass(1_000);
  const closed = member.close();
  await end(0);
  await end(2);
  await run(closed);
  const values = valuesOf(join());
  await pass(1_000);
  expect(values).toEqual(expected);
});

test('close aborts the signal of a handler when its time is up, and run ends', async () => {
  const { member, calls, done, pass, run } = await running({}, ['a']);
  const closed = member.close();
  await pass(9_000);
  expect(calls.get(0).signal.aborted).toBe(false);
  await run(Promise.all([closed, done]));
  expect(calls.get(0).signal.reason.code).toBe('CLOSED');
});

test('a handler whose partition is lost is aborted, and run goes on', async () => {
  const { send, join, sleep, pass, warnings } = await groupWorld(2);
  await send([0, 1], (partition) => ({ partition }));
  const member = join({ rebalanceTimeoutMs: 100 });
  let aborted = 0;
  void member.run((_, { signal }) => sleep(60_000, signal).finally(() => aborted++));
  await pass(1_000);
  join();
  await pass(5_000);
  expect([aborted, member.assignment.length]).toEqual([2, 1]);
  expect(warnings()).toEqual([expect.stringContaining('has lost its partitions')]);
});

test('a pause frees the queue for other partitions', async () => {
  const { send, join, pass } = await groupWorld(2);
  await send(numbers(0, 50));
  const member = join();
  const seen = [];
  void member.run({ concurrency: 2, order: 'partition' }, ({ partition }) =>
    seen.push(partition) === 1 ? new Promise(() => {}) : undefined,
  );
  await pass(1_000);
  await send([0], () => ({ partition: 1 }));
  member.pause([T0]);
  await pass(1_000);
  expect(seen).toEqual([0, 1]);
});

test('an unknown option and a missing handler are refused', async () => {
  const { join } = await groupWorld();
  const member = join();
  await expect(member.run({ concurency: 2 }, () => {})).rejects.toThrow('has no `concurency`');
  await expect(member.run({})).rejects.toThrow('call `run(handler)` or `run(options, handler)`');
});

test('a handler that returns after its signal has not finished its record', async () => {
  const { member, calls, join, pass } = await running({}, ['a']);
  const { signal, resolve } = calls.get(0);
  signal.addEventListener('abort', resolve);
  void member.close({ signal: AbortSignal.abort() });
  await pass(2_000);
  const again = [];
  join()
    .run(({ offset }) => again.push(offset))
    .catch(() => {});
  await pass(2_000);
  expect(again).toEqual([0]);
});

test('a commit in a loop also ends the earlier records that the program has begun', async () => {
  const world = await groupWorld(1);
  await world.send(numbers(0, 3));
  const member = world.join({ commit: 'manual' });
  const working = async () => {
    for await (const record of member) {
      member.begin(record);
      if (record.offset < 2) continue;
      await member.commit(record);
      member.stop();
    }
    // As a listener of the process would call it.
    await member.close('SIGTERM');
  };
  const done = working();
  await world.pass(2_000);
  await done;
  const again = [];
  world
    .join()
    .run(({ offset }) => again.push(offset))
    .catch(() => {});
  await world.pass(2_000);
  expect(again).toEqual([]);
});
