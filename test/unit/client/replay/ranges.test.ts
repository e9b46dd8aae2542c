import { expect, test, vi } from 'vitest';
import { FetchQueue } from '../../../../src/api/gateway/fetch-queue.ts';
import { gatewayWorld, valuesOf } from '../../api/gateway/gateway-world.ts';

async function rangeWorld(partitionCount = 1) {
  const world = await gatewayWorld(partitionCount, { nodes: 1 });
  const { root, run, env } = world;
  const producer = root.producer();
  const firstMs = env.clock.wallMs() - 1_000;
  const at = (ms) => ({ timestampMs: firstMs + ms });
  const open = (options) => root.replay('t', { value: 'string', ...options });
  return {
    ...world,
    at,
    open,
    /** One batch, whose values are their times. */
    send: (times, partition = 0) =>
      run(
        producer.sendBatch(
          times.map((ms) => ({ topic: 't', partition, value: `${ms}`, ...at(ms) })),
        ),
      ),
    values: (replay) => run(Array.fromAsync(replay, ({ value }) => Number(value))),
  };
}

test('a replay ends at a checkpoint, also within a batch and before a new partition', async () => {
  const { admin, open, send, values, run, at } = await rangeWorld();
  await send([5, 1, 6, 7]);
  const marker = open({});
  await run(
    (async () => {
      for await (const { value } of marker) if (value === '1') break;
    })(),
  );
  const until = marker.checkpoint();
  await run(admin.createPartitions([{ name: 't', totalCount: 2 }]));
  await send([8], 1);
  expect(await values(open({ until }))).toEqual([5, 1]);
  expect(await values(open({ from: { last: 1 }, until }))).toEqual([1]);
  // The last record of the range is left out, so the reader passes to the end of the batch.
  const replay = open({ from: at(2), until });
  expect(await values(replay)).toEqual([5]);
  expect((await run(replay.caughtUp)).offsets).toEqual([2, 0]);
  expect(await values(open({ from: replay.checkpoint(), until: 'end' }))).toEqual([6, 7, 8]);
});

test('a live replay keeps its start, until a seek replaces that', async () => {
  const { open, send, run, at } = await rangeWorld();
  await send([1, 5]);
  const replay = open({ from: at(5) });
  const loop = replay[Symbol.asyncIterator]();
  const next = async () => (await run(loop.next())).value.value;
  expect(await next()).toBe('5');
  await send([2, 6]);
  expect(await next()).toBe('6');
  await run(replay.seek({ topic: 't', partition: 0, offset: 0 }));
  expect([await next(), replay.checkpoint().fromTimestampsMs]).toEqual(['1', undefined]);
});

test('a checkpoint that has passed over later records goes on only until its time', async () => {
  const { open, send, values, at } = await rangeWorld();
  await send([1, 5, 2]);
  const replay = open({ until: at(5) });
  expect(await values(replay)).toEqual([1, 2]);
  for (const until of [undefined, 'end', at(6)])
    expect(() => open({ from: replay.checkpoint(), until })).toThrow('has passed over');
  expect(() => open({ until: replay.checkpoint() })).toThrow('has passed over');
});

test('an offset that one partition lacks fails before the first record', async () => {
  const { admin, open, send, values, run, failure } = await rangeWorld(2);
  await send([1, 2, 3, 4]);
  await send([5], 1);
  const first = (options) => failure(open(options)[Symbol.asyncIterator]().next());
  expect((await first({ from: { offset: 2 } })).message).toContain('t-1 has offsets from 0 to 1');
  expect(await values(open({ from: { offset: 1 }, until: 'end' }))).toEqual([2, 3, 4]);
  const { topicId } = await run(admin.describeTopic('t'));
  for (const [text, until] of [
    ['cannot end at 2', { topic: 't', topicId, offsets: [4, 2] }],
    ['made anew', { topic: 't', topicId: 'other', offsets: [0, 0] }],
    ['belongs to topic u', { topic: 'u', topicId, offsets: [0] }],
  ])
    expect((await first({ until })).message).toContain(text);
});

test('a range that makes no sense is refused', async () => {
  const { open, at } = await rangeWorld();
  expect(() => open({ from: at(2), until: at(1) })).toThrow('is before');
  expect(() => open({ from: { last: 1 }, until: at(1) })).toThrow('`last`');
  expect(() => open({ until: new Date() })).toThrow('{timestampMs} or a checkpoint');
  expect(() => open({ until: { timestampMs: 1_769_860_800 } })).toThrow('Unix seconds');
});

test('`Read` ends at a cursor', async () => {
  const { ask, drain, refusal, send } = await rangeWorld(2);
  await send([1, 2, 3]);
  const { cursor: untilCursor } = await ask('read', { limit: 2 });
  await send([4], 1);
  const { values, cursor } = await drain('read', { untilCursor, limit: 1, waitMs: 1_000 });
  expect(values).toEqual(['1', '2']);
  expect((await drain('read', { cursor })).values.sort()).toEqual(['3', '4']);
  expect(await refusal('read', { untilCursor, partition: 0 })).toContain(
    'same topic and partition',
  );
});

test('a cursor of `Read` that has passed over later records gives none of them', async () => {
  const { ask, refusal, send, at } = await rangeWorld();
  await send([1, 5, 2]);
  const response = await ask('read', { untilTimestampMs: at(5).timestampMs });
  expect(valuesOf(response)).toEqual(['1', '2']);
  const later = { cursor: response.cursor, untilTimestampMs: at(6).timestampMs };
  expect(await refusal('read', later)).toContain('has passed over');
});

test('`Read` finds a record behind many of other times, although its calls are cut short', async () => {
  const { root, begin, run, pass, at } = await rangeWorld();
  const producer = root.producer();
  const send = (ms) => run(producer.send({ topic: 't', value: 'x'.repeat(200_000), ...at(ms) }));
  for (let count = 0; count < 40; count++) await send(9);
  await send(1);
  const read = (signal) => begin('read', { untilTimestampMs: at(2).timestampMs, signal });
  const { learnSize } = FetchQueue.prototype;
  let cut: AbortController;
  let batches = 0;
  using _ = vi.spyOn(FetchQueue.prototype, 'learnSize').mockImplementation(function (batch) {
    if (++batches % 15 === 0) cut.abort();
    learnSize.call(this, batch);
  });
  const outcomes = [];
  while (outcomes.length < 5 && outcomes.at(-1) !== 40) {
    cut = new AbortController();
    outcomes.push((await run(read(cut.signal).catch(() => {})))?.records[0].offset);
    await pass(100);
  }
  expect([outcomes[0], outcomes.at(-1)]).toEqual([undefined, 40]);
});

test('`Read` does not time out while it passes over records of other times', async () => {
  const { root, ask, run, env, at } = await rangeWorld();
  const producer = root.producer();
  const send = (ms) => run(producer.send({ topic: 't', value: 'x'.repeat(200_000), ...at(ms) }));
  for (let count = 0; count < 40; count++) await send(9);
  await send(1);
  // The leader takes two seconds to find each next part, as from a bucket.
  const { onFetched } = FetchQueue.prototype;
  using _ = vi.spyOn(FetchQueue.prototype, 'onFetched').mockImplementation(function (...args) {
    if (args[1].announcedBytes) env.timers.after(2_000, () => onFetched.apply(this, args));
    else onFetched.apply(this, args);
  });
  const { records } = await ask('read', { untilTimestampMs: at(2).timestampMs });
  expect(records.map(({ offset }) => offset)).toEqual([40]);
});

test('a projection in memory tells its position and lag, also while `apply` hangs', async () => {
  const { root, send, run, pass } = await rangeWorld(2);
  await send([1, 2, 3]);
  const gate = Promise.withResolvers();
  const apply = (_, { offset }) => (offset === 1 ? gate.promise : undefined);
  const projection = root.projection('t', { initial: {}, apply });
  await pass(1_000);
  expect(await run(projection.positions())).toEqual([
    { topic: 't', partition: 0, offset: 1, endOffset: 3, lag: 2 },
    { topic: 't', partition: 1, offset: 0, endOffset: 0, lag: 0 },
  ]);
  gate.resolve();
  await run(projection.caughtUp);
  expect(await run(projection.positions())).toMatchObject([{ offset: 3, lag: 0 }, { lag: 0 }]);
});

test('an idle projection notices an added partition', async () => {
  const { root, admin, send, run, pass } = await rangeWorld();
  const projection = root.projection('t', { initial: 0, apply: (count) => count + 1 });
  await pass(15_000);
  await run(admin.createPartitions([{ name: 't', totalCount: 2 }]));
  const [written] = await send([1], 1);
  await run(projection.reached(written, { timeoutMs: 3_000 }));
  expect(projection.state).toBe(1);
});
