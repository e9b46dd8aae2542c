import { expect, test } from 'vitest';
import { Errors } from '../../../../../src/base/model/errors.ts';
import { refuseWith } from '../../../../support/faulty-transport.ts';
import { groupWorld, numbers, T0, valuesOf } from '../group-world.ts';

const never = () => new Promise(() => {});
const BROKEN = new Error('broken');

async function withKeys(keys: string, partitionCount = 1) {
  const world = await groupWorld(partitionCount);
  await world.send(numbers(0, keys.length), (at) => ({
    key: keys[at],
    partition: at % partitionCount,
  }));
  return world;
}

test('a retry keeps its key, frees its slot, and backs off up to 30 s', async () => {
  const { join, pass, elapsedMs, offsets, warnings } = await withKeys('aab');
  const [begun, times, attempts] = [[], [], []];
  const onError = async (error, { offset }, { attempt }) => {
    attempts.push([error, offset, attempt]);
    times.push(elapsedMs());
    return attempt < 12 ? 'retry' : 'skip';
  };
  void join().run({ concurrency: 1, onError }, ({ offset }) => {
    begun.push(offset);
    if (offset === 0) throw BROKEN;
  });
  await pass(120_000);
  expect(begun).toEqual([0, 2, ...Array(11).fill(0), 1]);
  expect(attempts).toEqual(numbers(1, 13).map((attempt) => [BROKEN, 0, attempt]));
  expect(times[1] - times[0]).toSatisfy((ms) => ms >= 50 && ms < 110);
  expect(times[11] - times[10]).toSatisfy((ms) => ms >= 15_000 && ms < 30_100);
  expect(await offsets()).toEqual([3]);
  expect(warnings()).toEqual([expect.stringContaining('retried again and again')]);
});

test.each([
  ['returns nothing', () => {}, 'broken'],
  ['mistypes', async () => 'skp', expect.stringContaining('`onError` has returned "skp"')],
  ['throws', () => Promise.reject(new Error('no dead letter')), 'no dead letter'],
])('run ends, and the record comes again, if onError %s', async (_, onError, message) => {
  const { join, pass, failure } = await withKeys('aa');
  const member = join();
  const error = await failure(member.run({ onError }, () => Promise.reject(BROKEN)));
  expect([error.message, error.record.offset]).toEqual([message, 0]);
  const values = valuesOf(member);
  await pass(1_000);
  expect(values).toEqual([0, 1]);
});

test('a revocation does not wait for a backoff, and cancels the retry', async () => {
  const { join, pass } = await withKeys('ab', 2);
  const tried = [];
  void join().run({ onError: () => 'retry' }, ({ value }) => {
    tried.push(value);
    throw BROKEN;
  });
  await pass(60_000);
  const values = valuesOf(join());
  await pass(500);
  expect(values).toHaveLength(1);
  tried.length = 0;
  await pass(60_000);
  expect(new Set(tried)).toEqual(new Set([1 - values[0]]));
});

test.each([
  ['skip', 0],
  ['retry', 1],
])('a revocation waits for onError, whose %s then counts', async (choice, repeats) => {
  const { join, pass } = await withKeys('ab', 2);
  const decided = Promise.withResolvers();
  void join().run({ onError: () => decided.promise }, () => Promise.reject(BROKEN));
  await pass(1_000);
  const second = join();
  const values = valuesOf(second);
  await pass(3_000);
  expect(second.assignment).toEqual([]);
  decided.resolve(choice);
  await pass(1_000);
  expect([second.assignment.length, values.length]).toEqual([1, repeats]);
});

test('a timeout aborts the signal, and the key waits until the handler has ended', async () => {
  const { join, pass, sleep } = await withKeys('aa');
  const events = [];
  const onError = (error) => events.push(error.code) && 'retry';
  void join().run({ timeoutMs: 100, onError }, async ({ offset }, { signal }) => {
    if (events.push(`begins ${offset}`) === 1) await sleep(2_000);
    events.push(signal.aborted);
  });
  await pass(5_000);
  expect(events).toEqual([
    'begins 0',
    true,
    'REQUEST_TIMED_OUT',
    'begins 0',
    false,
    'begins 1',
    false,
  ]);
});

test('run rejects if a handler ignores its timeout, and the next one begins with that record', async () => {
  const { join, pass, failure } = await withKeys('aa');
  const member = join({ closeTimeoutMs: 500 });
  const error = await failure(member.run({ timeoutMs: 100, onError: () => 'skip' }, never));
  expect(error.message).toMatch(/offset 0 of t-0 .* 100 ms .* 500 ms later/);
  const values = valuesOf(member);
  await pass(1_000);
  expect(values).toEqual([0, 1]);
});

test('a pipeline writes nothing of a record that timed out and was skipped', async () => {
  const { client, cluster, pass, sleep } = await withKeys('aa');
  await cluster.addTopic('out');
  const options = { group: 'g', topics: ['t'], timeoutMs: 100, onError: () => 'skip' };
  void client.pipeline(options, async ({ offset, value }, out) => {
    out.send({ topic: 'out', value });
    if (offset === 0) await sleep(200);
  });
  await pass(3_000);
  expect(await cluster.values('out')).toEqual(['1']);
});

test("what a pipeline's onError sends is written once, also if the record is handled again", async () => {
  const { client, cluster, pass, run } = await withKeys('abc');
  await cluster.addTopic('out');
  let skips = 0;
  const onError = (_error, { offset }, { attempt, send }) => {
    send({ topic: 'out', value: `dead ${offset}, attempt ${attempt}` });
    return attempt === 1 ? 'retry' : ++skips && 'skip';
  };
  const start = (first) =>
    client.pipeline(
      { group: 'g', topics: ['t'], closeTimeoutMs: 0, onError },
      async ({ offset, value }, out) => {
        out.send({ topic: 'out', value });
        if (offset === 0) await first;
        if (offset === 1) throw BROKEN;
      },
    );
  const before = start(never());
  await pass(3_000);
  await run(before.close());
  void start();
  await pass(3_000);
  expect([skips, await cluster.values('out')]).toEqual([2, ['0', 'dead 1, attempt 2', '2']]);
});

test.each([
  ['giveUp', (member, record) => member.giveUp(record)],
  ['a seek', (member, record) => member.seek({ ...T0, offset: record.offset })],
  ['a pause', (member) => [member.pause([T0]), member.resume([T0])]],
])('a retry backs off although %s reads its record again', async (_, readAgain) => {
  const { join, pass, sleep } = await withKeys('a');
  const member = join();
  const attempts = [];
  const onError = async (_error, record, { attempt }) => {
    attempts.push(attempt);
    await readAgain(member, record);
    return 'retry';
  };
  void member.run({ onError }, () => sleep(10).then(() => Promise.reject(BROKEN)));
  await pass(5_000);
  expect(attempts).toEqual(numbers(1, attempts.length + 1));
  expect(attempts.length).toSatisfy((count) => count >= 5 && count <= 7);
});

test("a record that replaces a lost one does not inherit that one's attempts", async () => {
  const { join, send, pass, wire } = await withKeys('a');
  const attempts = [];
  const onError = (_error, _record, { attempt }) => attempts.push(attempt) && 'retry';
  void join().run({ onError }, ({ offset }) => offset === 0 && Promise.reject(BROKEN));
  await pass(60_000);
  wire.onFetched = () => {
    wire.onFetched = () => ({});
    attempts.length = 0;
    return { ...refuseWith(Errors.OFFSET_OUT_OF_RANGE)(), resumeOffset: 0 };
  };
  await send([1]);
  await pass(1_000);
  expect(attempts[0]).toBe(1);
});

test('a handler that runs for over a minute is reported', async () => {
  const { join, pass, warnings } = await withKeys('ab');
  void join().run(never);
  await pass(59_000);
  expect(warnings()).toEqual([]);
  await pass(30_000);
  expect(warnings()).toEqual([expect.stringContaining('has run for over a minute')]);
});

test.each([
  ['a handler', '1', 'broken'],
  ['a deserializer', '{', 'offset 0 of t-1 cannot be read'],
])('a hanging handler does not hide the error of %s', async (_, value, text) => {
  const { join, send, pass, warnings } = await withKeys('a', 2);
  void join({ closeTimeoutMs: 500 }).run(({ partition }) =>
    partition === 0 ? never() : Promise.reject(BROKEN),
  );
  await pass(1_000);
  await send([value], () => ({ partition: 1 }));
  await pass(1_000);
  expect(warnings()).toEqual([expect.stringContaining(text)]);
});

test('a pause and a seek during a backoff keep the order of the key', async () => {
  const { join, pass, run } = await withKeys('aaa');
  const member = join();
  const finished = [];
  void member.run({ onError: () => 'retry' }, ({ offset }) =>
    offset === 0 ? Promise.reject(BROKEN) : finished.push(offset),
  );
  await pass(2_000);
  member.pause([T0]);
  member.resume([T0]);
  await pass(2_000);
  expect(finished).toEqual([]);
  await run(member.seek({ ...T0, offset: 1 }));
  await pass(100);
  expect(finished).toEqual([1, 2]);
});

test('wrong options are refused by name', async () => {
  const member = (await groupWorld()).join();
  await expect(member.run({ onError: 'retry' }, never)).rejects.toThrow(
    '`onError` must be a function',
  );
  await expect(member.run({ timeoutMs: 0 }, never)).rejects.toThrow('timeoutMs');
});

test.each([false, true])('retries count and back off; pause and resume: %s', async (pauses) => {
  const { send, join, sleep, pass } = await groupWorld();
  await send(numbers(0, 8), (at) => ({ key: `${at}` }));
  const member = join();
  let [calls, skipped, most] = [0, 0, 0];
  const onError = (_e, _r, { attempt }) => {
    most = Math.max(most, attempt);
    if (attempt === 3) skipped++;
    return attempt < 3 ? 'retry' : 'skip';
  };
  member
    .run({ onError }, async ({ offset }) => {
      if (++calls === 8 && pauses) {
        member.pause([T0]);
        member.resume([T0]);
      }
      await sleep(50 + 7 * offset);
      throw new Error('down');
    })
    .catch(() => {});
  await pass(30_000);
  expect([calls, skipped, most]).toEqual([24, 8, 3]);
});

test('a rebalance cancels the retry of a begun record', async () => {
  const { send, join, pass } = await groupWorld(2);
  await send([0, 1], (partition) => ({ partition }));
  const m = join();
  let isDown = true;
  m.run({ onError: () => 'retry' }, (r) => {
    m.begin(r);
    if (isDown) throw new Error('x');
    m.finish(r);
  }).catch(() => {});
  await pass(1000);
  const b = join();
  valuesOf(b);
  await pass(1000);
  isDown = false;
  await pass(120_000);
  expect(b.assignment.length).toBe(1);
});

test('a retry that never ends does not hide a later read error', async () => {
  const { send, join, pass, warnings } = await groupWorld();
  await send([0, '{', 2]);
  let error;
  join()
    .run({ onError: () => 'retry' }, ({ offset }) => {
      if (offset === 0) throw new Error('x');
    })
    .catch((e) => {
      error = e;
    });
  await pass(20_000);
  expect([error, warnings()]).toEqual([
    undefined,
    [expect.stringContaining('offset 1 of t-0 cannot be read')],
  ]);
});

test('attempts count through pauses, and a skip passes a record that was begun', async () => {
  const { join, pass, sleep, offsets } = await withKeys('a');
  const member = join();
  const onError = (_error, _record, { attempt }) => {
    member.pause([T0]);
    void sleep(500).then(() => member.resume([T0]));
    return attempt < 3 ? 'retry' : 'skip';
  };
  void member.run({ onError }, (record) => {
    member.begin(record);
    throw BROKEN;
  });
  await pass(5_000);
  expect(await offsets()).toEqual([1]);
});
