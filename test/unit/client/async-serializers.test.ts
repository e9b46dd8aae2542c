import { describe, expect, test } from 'vitest';
import { VarveError } from '../../../src/client/errors.ts';
import { MemoryDatabase } from '../../support/memory-database.ts';
import { groupWorld, numbers, ways } from './group/group-world.ts';

const all = { from: 'earliest', until: 'end' } as const;
const outcomeOf = (call) =>
  call.then(
    () => 'ok',
    (error) => error.code ?? error,
  );
const numberOf = (bytes) => Number(Buffer.from(bytes));

async function open() {
  const world = await groupWorld();
  const { client, run, sleep } = world;
  /** A number takes that many ms. 0 is synchronous, and a negative one is refused. */
  const slow = {
    serialize(n) {
      if (n === 0) return Buffer.from('0');
      return sleep(Math.abs(n)).then(() =>
        n < 0 ? Promise.reject(new Error('does not fit')) : Buffer.from(`${n}`),
      );
    },
    deserialize: async (bytes) => numberOf(bytes),
  };
  /** Rejects for so long after its first use. */
  const down = (ms, error = new Error('registry is down')) => {
    let backAtMs: number | undefined;
    const value = {
      calls: 0,
      async lookUp() {
        value.calls++;
        const nowMs = world.env.clock.monotonicMs();
        backAtMs ??= nowMs + ms;
        if (nowMs < backAtMs) throw error;
      },
      serialize: (n) => value.lookUp().then(() => Buffer.from(`${n}`)),
      deserialize: (bytes) => value.lookUp().then(() => numberOf(bytes)),
    };
    return value;
  };
  const read = (more = {}) =>
    run(
      Array.fromAsync(
        client.consumer({ ...all, topics: ['t'], value: 'json', ...more }),
        ({ value }) => value,
      ),
    );
  return { ...world, slow, down, read };
}

const sendAll = (sender, values) =>
  Promise.all(values.map((value) => outcomeOf(sender.send({ topic: 't', value }))));

describe('a producer', () => {
  test('keeps the order of calls, and a refused value fails alone', async () => {
    const { client, run, slow, read } = await open();
    const producer = client.producer({ key: slow, value: slow });
    const sent = sendAll(producer, [300, 0, -20, null, 10]);
    const batch = producer.sendBatch([
      { topic: 't', key: 500, value: 2 },
      { topic: 't', value: 1 },
    ]);
    expect(await run(sent)).toEqual(['ok', 'ok', 'SERIALIZATION_FAILED', 'ok', 'ok']);
    expect((await run(batch)).map(({ offset }) => offset)).toEqual([4, 5]);
    expect(await read()).toEqual([300, 0, null, 10, 2, 1]);
  });

  test('keeps the order while its buffer is full', async () => {
    const { client, run, slow, read } = await open();
    const values = numbers(0, 1000).map((at) => (at * 37) % 101);
    await run(
      sendAll(client.producer({ value: slow, bufferBytes: 2048, batchBytes: 1024 }), values),
    );
    expect(await read()).toEqual(values);
  });

  test.each(['flush', 'close'])('`%s` waits for the serializer', async (call) => {
    const { client, run, slow, read } = await open();
    const producer = client.producer({ value: slow });
    void sendAll(producer, [5000, 1]);
    await run(producer[call]());
    expect(await read()).toEqual([5000, 1]);
  });

  test('never sends a record after its timeout, its abort or an aborted close', async () => {
    const { client, run, sleep, slow, read } = await open();
    const producer = client.producer({ value: slow, deliveryTimeoutMs: 40_000 });
    const late = sendAll(producer, [50_000]);
    await run(sleep(1_000));
    expect([await run(sendAll(producer, [1])), await late]).toEqual([['ok'], ['DELIVERY_TIMEOUT']]);
    const abort = new AbortController();
    const aborted = outcomeOf(producer.send({ topic: 't', value: 2 }, { signal: abort.signal }));
    abort.abort('aborted');
    await run(sleep(20_000));
    const closed = sendAll(producer, [3000]);
    await run(producer.close({ signal: AbortSignal.abort() }));
    expect([await aborted, await closed]).toEqual(['aborted', ['CLOSED']]);
    await run(sleep(5000));
    expect(await read()).toEqual([1]);
  });

  test('checks the promised bytes, and leaves no rejection unhandled', async () => {
    const { client, run, sleep, slow } = await open();
    const value = { ...slow, serialize: async (given) => given };
    const producer = client.producer({ key: slow, value, bufferBytes: 2048, batchBytes: 1024 });
    expect(await run(sendAll(producer, ['text', Buffer.alloc(3000)]))).toEqual([
      'SERIALIZATION_FAILED',
      'MESSAGE_TOO_LARGE',
    ]);
    for (const flaw of [{ partition: -5 }, { headers: 5 }, {}])
      await expect(
        run(producer.send({ topic: 't', key: -5, value: 1, ...flaw })),
      ).rejects.toThrow();
    await run(sleep(100));
  });

  test('the first call with a deduplication id wins, not the fastest', async () => {
    const { client, admin, run, slow, read } = await open();
    await run(admin.createTopic({ name: 'd', configs: { 'deduplication.window.ms': 3_600_000 } }));
    const producer = client.producer({ value: slow });
    for (const value of [300, 1])
      void producer.send({ topic: 'd', key: 'k', value, deduplicationId: 'a' });
    void producer.send({ topic: 'd', key: 'k', value: 0 });
    await run(producer.close());
    expect(await read({ topics: ['d'] })).toEqual([300, 0]);
  });

  test('`cancel` does not overtake `schedule`, and `close` waits for both', async () => {
    const { client, run, sleep, slow, read } = await open();
    const producer = client.producer({ value: slow });
    await run(
      Promise.all([
        producer.schedule({ topic: 't', id: 'a', value: 500, delayMs: 3000 }),
        producer.cancel({ topic: 't', id: 'a' }),
        producer.schedule({ topic: 't', id: 'b', value: 600, delayMs: 3000 }),
        producer.close(),
      ]),
    );
    await run(sleep(10_000));
    expect(await read()).toEqual([600]);
  });

  test('a transaction commits late records, and those of an aborted one never join the next', async () => {
    const { client, run, slow, read } = await open();
    const producer = client.producer({ transactionalId: 'x', value: slow });
    const transact = (values) =>
      run(outcomeOf(producer.transaction((tx) => void sendAll(tx, values))));
    expect(await transact([1, -200, 2000])).toBe('SERIALIZATION_FAILED');
    expect(await transact([3000, 2])).toBe('ok');
    expect(await read()).toEqual([3000, 2]);
    expect(await read({ isolation: 'read_uncommitted' })).not.toContain(2000);
  });
});

test('a pipeline retries its input, keeps the order of its output, and ends at a refused value', async () => {
  const { client, cluster, run, send, slow, down, read } = await open();
  await cluster.addTopic('out', 1);
  await send([300, 200, -5]);
  const options = { group: 'g', topics: ['t'], value: down(1000), output: { value: slow } };
  const pipeline = client.pipeline(options, ({ value }, out) => {
    out.send({ topic: 'out', value });
    out.send({ topic: 'out', value: 0 });
  });
  await expect(run(pipeline.done)).rejects.toThrow('does not fit');
  expect(await read({ topics: ['out'] })).toEqual([300, 0, 200, 0]);
});

describe('stores and tables', () => {
  test('the writes of a key keep their order', async () => {
    const { client, admin, run, slow, read } = await open();
    await run(admin.createEventStore('s'));
    const store = client.eventStore('s', { value: slow });
    const appends = [[300, 1], [2, -5], [9000], [0]].map((events) =>
      outcomeOf(
        store.append('k', events, { expected: 'any', timeoutMs: events[0] === 9000 ? 2000 : 5000 }),
      ),
    );
    expect(await run(Promise.all(appends))).toEqual([
      'ok',
      'SERIALIZATION_FAILED',
      'DELIVERY_TIMEOUT',
      'ok',
    ]);
    const entity = store.entity({ initial: 0, apply: (sum, n) => sum + n });
    expect((await run(entity.handle('k', () => [20, 4]))).state).toBe(325);
    expect(await read({ topics: ['s'] })).toEqual([300, 1, 0, 20, 4]);
  });

  test('`delete` does not overtake `put`, a view retries, and a promised key is refused', async () => {
    const { client, admin, run, slow, down } = await open();
    await run(admin.createTable('s'));
    const table = client.table('s', { value: slow });
    await run(Promise.all([table.put('a', 300), table.delete('a'), table.put('b', 5)]));
    const view = await run(client.table('s', { value: down(1000) }).view());
    expect([...view]).toMatchObject([{ key: 'b', value: 5 }]);
    await expect(client.table('s', { key: slow }).get(1)).rejects.toThrow(
      'serialize the key first',
    );
  });

  test('closing the client ends the retries of a view', async () => {
    const { client, admin, run, sleep, down } = await open();
    await run(admin.createTable('s'));
    const value = down(60_000);
    await run(client.table('s', { value }).view());
    await run(client.table('s').put('a', '1'));
    await run(sleep(2000));
    const { calls } = value;
    await run(client.close());
    expect([calls > 1, value.calls]).toEqual([true, calls]);
  });
});

describe('a reader', () => {
  test.each(ways)('%s skips nothing in a short outage', async (_, consume) => {
    const { join, run, send, sleep, down, warnings } = await open();
    await send([1, 2, 3]);
    const values = [];
    void consume(join({ value: down(3000), onUnreadable: 'skip' }), ({ value }) =>
      values.push(value),
    );
    await run(sleep(10_000));
    expect(values).toEqual([1, 2, 3]);
    expect(warnings()).toEqual([expect.stringMatching(/is retried.*registry is down/)]);
  });

  describe.each(['stop', 'close', 'abort'])('%s ends the retries without skipping', (end) => {
    const readers = [...ways.map((way) => [...way, { group: 'g' }]), ['no group', ways[0][1], all]];
    test.each(readers)('%s', async (_, consume, options) => {
      const { client, run, send, sleep, down } = await open();
      await send([1, 2]);
      const [value, abort, seen] = [down(60_000), new AbortController(), []];
      const note = (record) => seen.push(record);
      const reader = client.consumer({
        ...options,
        topics: ['t'],
        value,
        onUnreadable: note,
        signal: abort.signal,
      });
      const done = outcomeOf(consume(reader, note));
      await run(sleep(5000));
      const { calls } = value;
      if (end === 'abort') abort.abort('aborted');
      else void reader[end]();
      expect(await run(done)).toBe(end === 'abort' ? 'aborted' : 'ok');
      await run(sleep(3000));
      expect([calls > 1, value.calls, seen]).toEqual([true, calls, []]);
    });

    test.each(readers)('%s, if the deserializer hangs', async (_, consume, options) => {
      const { client, run, send, sleep, warnings } = await open();
      await send([1, 2]);
      const [abort, seen] = [new AbortController(), []];
      const note = (record) => seen.push(record);
      const reader = client.consumer({
        ...options,
        topics: ['t'],
        value: { serialize: Buffer.from, deserialize: () => new Promise(() => {}) },
        onUnreadable: note,
        signal: abort.signal,
      });
      const done = outcomeOf(consume(reader, note));
      await run(sleep(18_000));
      if (end === 'abort') abort.abort('aborted');
      else void reader[end]();
      expect(await run(Promise.race([done, sleep(60_000)]))).toBe(
        end === 'abort' ? 'aborted' : 'ok',
      );
      expect([seen, warnings()]).toEqual([[], [expect.stringContaining('has not finished')]]);
    });
  });

  test('`onUnreadable` applies after `decodeRetryMs`, and at once to a final error', async () => {
    const { send, down, read, warnings } = await open();
    await send([1]);
    const final = Object.assign(new Error('bad bytes'), { retriable: false });
    const schema = { '~standard': { validate: () => Promise.reject(new Error('bad')) } };
    for (const options of [
      { value: down(1, final) },
      { value: down(1), decodeRetryMs: 0 },
      { value: schema },
    ])
      expect(await read({ ...options, onUnreadable: 'skip' })).toEqual([]);
    expect(warnings()).toEqual([]);
    const cause = new Error('registry is down');
    await expect(read({ value: down(35_000, cause) })).rejects.toMatchObject({
      code: 'SERIALIZATION_FAILED',
      cause,
      record: { offset: 0 },
    });
    expect(await read({ value: down(35_000), decodeRetryMs: 40_000 })).toEqual([1]);
  });

  test.each(['projection', 'databaseProjection'])('closing a %s ends its retries', async (kind) => {
    const { client, run, send, sleep, down } = await open();
    await send([1]);
    const [value, seen] = [down(60_000), []];
    const note = (record) => void seen.push(record);
    const own =
      kind === 'projection'
        ? { initial: 0, apply: note }
        : { name: 'n', store: new MemoryDatabase().store, clear() {}, write: note };
    const projection = client[kind]('t', {
      ...own,
      value,
      onUnreadable: note,
      decodeRetryMs: 50_000,
    });
    await run(sleep(40_000));
    const { calls } = value;
    await run(projection.close());
    await run(sleep(3000));
    expect([calls > 1, value.calls, seen]).toEqual([true, calls, []]);
  });

  test('a projection retries an append', async () => {
    const { client, admin, run, down } = await open();
    await run(admin.createEventStore('s'));
    await run(client.eventStore('s').append('k', ['1', '2'], { expected: 'none' }));
    const projection = client.projection('s', {
      value: down(35_000),
      decodeRetryMs: 40_000,
      initial: 0,
      apply: (sum, { value }) => sum + value,
    });
    await run(projection.caughtUp);
    expect(projection.state).toBe(3);
  });
});

test('an abort ends the reads of a key whose deserializer hangs', async () => {
  const { client, admin, run, sleep } = await open();
  await run(Promise.all([admin.createTable('rows'), admin.createEventStore('events')]));
  const value = {
    serialize: (text) => Buffer.from(text),
    deserialize: () => new Promise(() => {}),
  };
  const [table, store] = [client.table('rows', { value }), client.eventStore('events', { value })];
  await run(Promise.all([table.put('k', 'v'), store.append('k', ['v'], { expected: 'any' })]));
  const abort = new AbortController();
  const call = { signal: abort.signal };
  const loops = [table.watch('k', call), store.read('k', call), store.subscribe('k', call)];
  const reads = [
    table.get('k', call),
    store.entity({ initial: 0, apply: (count) => count + 1 }).load('k', call),
    client.findByKey('rows', 'k', { value, ...call }),
    ...loops.map((loop) => loop.next()),
  ].map(outcomeOf);
  await run(sleep(2_000));
  abort.abort('aborted');
  const outcomes = Promise.all(reads.map((read) => Promise.race([read, sleep(2_000)])));
  expect(await run(outcomes)).toEqual(reads.map(() => 'aborted'));
});

test('an abort ends a read whose key deserializer hangs', async () => {
  const { client, admin, run, sleep } = await open();
  await run(admin.createEventStore('events'));
  const key = { serialize: (text) => Buffer.from(text), deserialize: () => new Promise(() => {}) };
  const store = client.eventStore('events', { key, value: 'string' });
  await run(store.append('k', ['v'], { expected: 'any' }));
  const abort = new AbortController();
  const call = { signal: abort.signal };
  const reads = [
    store.read('k', call).next(),
    store.subscribe('k', call).next(),
    client.findByKey('events', 'k', { key, ...call }),
  ].map(outcomeOf);
  await run(sleep(2_000));
  abort.abort('aborted');
  const outcomes = Promise.all(reads.map((read) => Promise.race([read, sleep(2_000)])));
  expect(await run(outcomes)).toEqual(reads.map(() => 'aborted'));
});

test("an abort ends a request whose result's deserializer hangs", async () => {
  const { client, admin, run, sleep } = await open();
  await run(admin.createQueue('q', { topics: ['t'] }));
  void client.queue('q', { result: 'string' }).run(() => 'done');
  const abort = new AbortController();
  const deserialize = () => new Promise(() => abort.abort('aborted'));
  const requester = client.requester('q', { result: { serialize: Buffer.from, deserialize } });
  const outcome = outcomeOf(requester.request({ value: 'v' }, { signal: abort.signal }));
  expect(await run(Promise.race([outcome, sleep(20_000)]))).toBe('aborted');
});

describe('a worker', () => {
  test.each([
    [true, [2], []],
    [false, [], [7]],
  ])('after a rejection with retriable: %s', async (retriable, attempts, dead) => {
    const { client, admin, run, send, sleep, down, read } = await open();
    await run(admin.createQueue('q', { topics: ['t'] }));
    await send([7]);
    const seen = [];
    const value = down(1, Object.assign(new Error('no'), { retriable }));
    void client.queue('q', { value }).run(({ attempt }) => seen.push(attempt));
    await run(sleep(10_000));
    expect([seen, await read({ topics: ['q.dead-letters'] })]).toEqual([attempts, dead]);
  });

  describe('whose deserializer hangs once', () => {
    async function hanging() {
      const world = await open();
      await world.run(world.admin.createQueue('q', { topics: ['t'] }));
      await world.send([7]);
      let calls = 0;
      const deserialize = () => (calls++ === 0 ? new Promise(() => {}) : 7);
      const queue = world.client.queue('q', { value: { serialize: Buffer.from, deserialize } });
      return { ...world, queue };
    }

    test.each(['stop', 'close'])('leaves its loop at %s, and gives the job back', async (end) => {
      const { queue, admin, run, sleep } = await hanging();
      const jobs = Array.fromAsync(queue);
      await run(sleep(2_000));
      void queue[end]();
      expect(await run(Promise.race([jobs, sleep(20_000)]))).toEqual([]);
      expect(await run(admin.describeQueue('q'))).toMatchObject({ waiting: 1, running: 0 });
    });

    test('warns at the timeout of the job, and goes on', async () => {
      const { queue, run, sleep, warnings } = await hanging();
      const seen = [];
      void queue.run({ timeoutMs: 1_000 }, ({ attempt }) => seen.push(attempt));
      await run(sleep(10_000));
      expect([seen, warnings()]).toEqual([[2], [expect.stringContaining('has not finished')]]);
    });
  });

  test('a request is retried if its result cannot be serialized', async () => {
    const { client, admin, run, slow, down } = await open();
    await run(admin.createQueue('q', { topics: ['t'] }));
    void client.queue('q', { value: slow, result: down(1) }).run((job) => job.value + job.attempt);
    const requester = client.requester('q', { value: slow, result: slow });
    expect(await run(requester.request({ value: 40 }))).toBe(42);
  });
});

describe('a promise that never settles', () => {
  const never = () => new Promise(() => {});
  const unreadable = { serialize: (text) => Buffer.from(text), deserialize: never };
  const unwritable = { serialize: never, deserialize: String };

  test.each(['get', 'read', 'request'])(
    'is warned of in `%s`, and holds no `close`',
    async (call) => {
      const { client, admin, run, sleep, warnings } = await open();
      await run(Promise.all([admin.createTable('rows'), admin.createEventStore('events')]));
      await run(admin.createQueue('q', { topics: ['t'] }));
      void client.queue('q').run(() => 'done');
      const table = client.table('rows', { value: unreadable });
      const store = client.eventStore('events', { key: unreadable });
      await run(Promise.all([table.put('k', 'v'), store.append('k', ['v'], { expected: 'any' })]));
      void {
        get: () => table.getMany(['k', 'k']),
        read: () => store.read('k').next(),
        request: () => client.requester('q', { result: unreadable }).request({ value: 'v' }),
      }[call]();
      await run(sleep(20_000));
      expect(warnings()).toEqual([expect.stringContaining('has not finished')]);
      expect(await run(Promise.race([outcomeOf(client.close()), sleep(20_000)]))).toBe('ok');
    },
  );

  test("fails a pipeline at its output's `deliveryTimeoutMs`", async () => {
    const { client, run, send, sleep } = await open();
    await send([1]);
    const output = { value: unwritable, deliveryTimeoutMs: 40_000 };
    const { done } = client.pipeline({ group: 'g', topics: ['t'], output }, (_, out) =>
      out.send({ topic: 't', value: 1 }),
    );
    expect(await run(Promise.race([outcomeOf(done), sleep(90_000)]))).toBe('REQUEST_TIMED_OUT');
  });

  test("fails each attempt at a request's result, and the caller is told", async () => {
    const { client, admin, run } = await open();
    await run(admin.createQueue('q', { topics: ['t'], attempts: 2 }));
    const failed = [];
    const onError = (_, { attempt }) => void failed.push(attempt);
    const queue = client.queue('q', { result: unwritable });
    void queue.run({ concurrency: 1, timeoutMs: 1_000, onError }, () => 'done');
    const outcome = outcomeOf(client.requester('q').request({ value: 'v' }));
    expect([await run(outcome), failed]).toEqual(['JOB_FAILED', [1, 2]]);
  });
});

test('`close` lets a read decode the events that it has fetched', async () => {
  const { client, admin, run, sleep, slow } = await open();
  await run(admin.createEventStore('events'));
  const value = { ...slow, deserialize: (bytes) => sleep(20).then(() => numberOf(bytes)) };
  const store = client.eventStore('events', { value });
  await run(store.append('k', [1, 2, 3], { expected: 'any' }));
  const events = store.read('k');
  await run(events.next());
  await run(client.close());
  expect(await run(Array.fromAsync(events, (event) => event.value))).toEqual([2, 3]);
});

test('`close` lets a load decode a long page', async () => {
  const { client, admin, run, sleep, slow } = await open();
  await run(admin.createEventStore('events'));
  const value = { ...slow, deserialize: (bytes) => sleep(50).then(() => numberOf(bytes)) };
  const store = client.eventStore('events', { value });
  await run(store.append('k', numbers(0, 100), { expected: 'any' }));
  const loading = store.entity({ initial: 0, apply: (count) => count + 1 }).load('k');
  await run(sleep(1_000));
  const [{ state }] = await run(Promise.all([loading, client.close()]));
  expect(state).toBe(100);
});

test('the read of a key is retriable in an outage, but not if the record is refused', async () => {
  const { client, admin, run, down } = await open();
  await run(admin.createEventStore('events'));
  await run(client.eventStore('events').append('1', ['1'], { expected: 'any' }));
  const failureOf = (options) =>
    run(client.eventStore('events', options).read('1').next()).catch((error) => error);
  const cause = new Error('registry is down');
  const failing = { ...down(60_000, cause), serialize: (text) => Buffer.from(text) };
  const code = 'SERIALIZATION_FAILED';
  for (const part of ['key', 'value'])
    expect(await failureOf({ [part]: failing })).toMatchObject({ code, cause, retriable: true });
  const schema = { '~standard': { validate: () => Promise.reject(cause) } };
  for (const value of [schema, down(60_000, { retriable: false })])
    expect(await failureOf({ value })).toMatchObject({ code, retriable: false });
});

test('a command is not retriable if the outage begins after its events are stored', async () => {
  const { client, admin, run, read } = await open();
  await run(admin.createEventStore('events'));
  let calls = 0;
  const deserialize = async () => (calls++ === 0 ? 1 : Promise.reject(new Error('down')));
  const entity = client
    .eventStore('events', { value: { serialize: (text) => Buffer.from(text), deserialize } })
    .entity({ initial: 0, apply: (count) => count + 1, copyState: false });
  const failure = await run(entity.handle('k', () => ['1'])).catch((error) => error);
  expect(await read({ topics: ['events'] })).toEqual([1]);
  expect(failure).toMatchObject({ code: 'OUTCOME_UNKNOWN', retriable: false });
});

test('a request whose job is done is not retriable, whatever its deserializer throws', async () => {
  const { client, admin, run, down } = await open();
  await run(admin.createQueue('q', { topics: ['t'] }));
  void client.queue('q').run(() => 'done');
  const cause = new VarveError('REQUEST_TIMED_OUT', 'no schema', { retriable: true });
  const request = client.requester('q', { result: down(60_000, cause) }).request({ value: 'v' });
  await expect(run(request)).rejects.toMatchObject({ cause, retriable: false });
});

test('the error that a view keeps for a key is not retriable', async () => {
  const { client, admin, run, down } = await open();
  await run(admin.createTable('rows'));
  await run(client.table('rows').put('k', '1'));
  const cause = new VarveError('REQUEST_TIMED_OUT', 'no schema', { retriable: true });
  const table = client.table('rows', { value: down(60_000, cause) });
  await expect(run(table.get('k'))).rejects.toMatchObject({ cause, retriable: true });
  const view = await run(table.view());
  expect(() => view.get('k')).toThrow(expect.objectContaining({ cause, retriable: false }));
});
