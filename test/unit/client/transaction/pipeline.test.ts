import { expect, test } from 'vitest';
import type { ClusterOptions } from '../../../support/client-world.ts';
import { effort } from '../../../support/effort.ts';
import { numbers } from '../group/group-world.ts';
import { failedCall, transactionWorld } from './transaction-world.ts';

const copy = ({ value }, out) => out.send({ topic: 'out', value, partition: 0 });
const sorted = (values) => values.toSorted((a, b) => a - b);

async function pipelineWorld(partitionCount = 1, options: ClusterOptions = {}) {
  const world = await transactionWorld(partitionCount, options);
  const start = (more: object = {}, handler = copy, client = world.client) =>
    client.pipeline({ group: 'g', topics: ['in'], value: 'json', ...more }, handler);
  return { ...world, start };
}

test('a handler that returns its result, or is a generator, passes no record', async () => {
  const { start, send, client, failure, offsets } = await pipelineWorld();
  await send([1]);
  const returning = start({}, ({ value }) => ({ topic: 'out', value }));
  expect((await failure(returning.done)).message).toContain('out.send(record)');
  async function* generator() {}
  expect(() => start({}, generator)).toThrow('with a function as the handler');
  const member = client.consumer({ group: 'g', topics: ['in'] });
  expect((await failure(member.run(generator))).message).toContain('with a function');
  expect((await failure(client.queue('q').run(generator))).message).toContain('needs a handler');
  expect(await offsets()).not.toContain(1);
});

test('results keep the order of their records, and offsets pass markers and aborted records', async () => {
  const { start, send, pass, run, values, offsets, sleep, leaveOpen, warnings } =
    await pipelineWorld();
  await send(numbers(0, 50));
  await (await leaveOpen(50, 'in'))(true);
  await (await leaveOpen(-1, 'in'))(false);
  const pipeline = start({}, (record, out) =>
    sleep((record.value * 37) % 300).then(() => copy(record, out)),
  );
  await pass(5_000);
  expect([await values(), await offsets()]).toEqual([numbers(0, 51), [54]]);
  pipeline.stop();
  await run(pipeline);
  expect(warnings()).toEqual([]);
});

test('an idle pipeline begins no transaction', async () => {
  const { start, pass, count } = await pipelineWorld();
  void start();
  await pass(2_000);
  const before = count('EndTransaction');
  await pass(5_000);
  expect(count('EndTransaction')).toBe(before);
});

test('a handler that throws ends the pipeline; only the results before its record are committed', async () => {
  const { start, send, pass, failure, values, offsets, sleep } = await pipelineWorld();
  await send(numbers(0, 10));
  const error = new RangeError('no');
  const failing = start({}, async (record, out) => {
    copy(record, out);
    if (record.value === 4) await sleep(1_000).then(() => Promise.reject(error));
  });
  expect(await failure(failing)).toBe(error);
  expect([error.record.offset, await values(), await offsets()]).toEqual([4, numbers(0, 4), [4]]);
  void start();
  await pass(2_000);
  expect(await values('out', { isolation: 'read_uncommitted' })).toEqual(numbers(0, 10));
});

test.each([
  ['SERIALIZATION_FAILED', { value: 1n }],
  ['INVALID_ARGUMENT', { delayMs: 5 }],
  ['UNKNOWN_TOPIC_OR_PARTITION', { topic: 'none' }],
  ['MESSAGE_TOO_LARGE', { value: 'x'.repeat(2_000_000) }],
])('a result that fails with %s ends the pipeline, and loses nothing', async (code, wrong) => {
  const { start, send, pass, failure, values } = await pipelineWorld();
  await send(numbers(0, 6));
  const failing = start({}, ({ value }, out) =>
    out.send({ topic: 'out', value, ...(value === 3 && wrong) }),
  );
  expect(await failure(failing)).toMatchObject({ code });
  void start();
  await pass(2_000);
  expect(await values()).toEqual(numbers(0, 6));
});

test('a pipeline goes on when one of its inputs is deleted', async () => {
  const { start, send, pass, values, cluster } = await pipelineWorld();
  await cluster.addTopic('other');
  void start({ topics: ['in', 'other'], commitIntervalMs: 3_000 });
  await send([0], 'other');
  await pass(1_000);
  await cluster.removeTopic('other');
  await send([1]);
  await pass(20_000);
  expect(await values()).toEqual([1]);
});

test('a handler may take longer than the time-out of transactions', async () => {
  const { start, send, pass, values, sleep, warnings } = await pipelineWorld();
  await send([0, 1]);
  void start({ transactionTimeoutMs: 1_000 }, async (record, out) => {
    copy(record, out);
    await sleep(5_000 * record.value);
  });
  await pass(2_000);
  expect(await values()).toEqual([0]);
  await pass(5_000);
  expect([await values(), warnings()]).toEqual([[0, 1], []]);
});

test('behind a record that hangs, results pile up only to the limit', async () => {
  const { start, send, pass, values } = await pipelineWorld();
  await send(numbers(0, 3_000));
  const first = Promise.withResolvers<void>();
  let handled = 0;
  void start({ output: { bufferBytes: 50_000 } }, async (record, out) => {
    handled++;
    if (record.value === 0) await first.promise;
    copy(record, out);
  });
  await pass(5_000);
  expect(handled).toBeLessThan(500);
  first.resolve();
  await pass(10_000);
  expect(await values()).toEqual(numbers(0, 3_000));
});

test('the output has its own serializers, copies bytes, and refuses a late send', async () => {
  const { start, send, pass, values } = await pipelineWorld();
  await send([1, 2]);
  const bytes = Buffer.alloc(1);
  let late;
  void start({ output: { value: 'bytes' } }, ({ value }, { send }) => {
    send({ topic: 'out', value: bytes.fill(`${value}`) });
    late = send;
  });
  await pass(2_000);
  expect(await values()).toEqual([1, 2]);
  expect(() => late({ topic: 'out', value: bytes })).toThrow('has ended');
});

test('wrong options are refused before anything begins', async () => {
  const { start, pass, wire } = await pipelineWorld();
  wire.calls.length = 0;
  for (const wrong of [
    ...[
      { commit: 'manual' },
      { isolation: 'read_uncommitted' },
      { commitIntervalMs: 0 },
      { commitEveryMs: 5 },
      { concurrency: 0 },
    ],
    ...[
      { output: { acks: 'leader' } },
      { transactionalId: '' },
      { group: '' },
      { output: { value: 'xml' } },
    ],
  ])
    expect(() => start(wrong)).toThrow(expect.objectContaining({ code: 'INVALID_ARGUMENT' }));
  expect(() => start({}, null)).toThrow('with a function');
  await pass(1_000);
  expect(wire.calls).toEqual([]);
});

test.each(['earliest', 'latest'])(
  'the start at %s and the results outlast aborts',
  async (from) => {
    const { start, send, pass, values, wire, warnings, admin } = await pipelineWorld();
    await send([0]);
    wire.aroundCall = async (method, call) => {
      if (method === 'EndTransaction') await admin.abortTransaction('p');
      return await call();
    };
    void start({ from, transactionalId: 'p' });
    await pass(1_000);
    await send([1, 2]);
    await pass(1_000);
    expect(await values()).toEqual([]);
    wire.aroundCall = (_, call) => call();
    await pass(1_000);
    expect(await values()).toEqual(from === 'latest' ? [1, 2] : [0, 1, 2]);
    expect(warnings()[0]).toContain('is aborted');
  },
);

test.each(['request', 'answer'] as const)(
  'after a commit that has lost each %s, the group says where to go on',
  async (what) => {
    const { start, send, pass, values, lose, warnings } = await pipelineWorld();
    void start({ output: { deliveryTimeoutMs: 2_000 } });
    await pass(1_000);
    lose('EndTransaction', what, Number.POSITIVE_INFINITY);
    await send([0, 1]);
    await pass(3_000);
    lose('', what);
    await send([2]);
    await pass(30_000);
    expect(await values()).toEqual([0, 1, 2]);
    expect(warnings()[0]).toContain('may or may not be committed');
  },
);

test('a stable id takes over at once from a pipeline that hangs in its commit, and fences it', async () => {
  const { start, send, pass, values, wire, failure, sleep } = await pipelineWorld();
  const options = { transactionalId: 'p', transactionTimeoutMs: 600_000 };
  const old = start(options);
  old.catch(() => {});
  await pass(1_000);
  wire.aroundCall = (method, call) => {
    if (method !== 'EndTransaction') return call();
    wire.aroundCall = (_, next) => next();
    return sleep(3_000).then(call);
  };
  await send([0, 1]);
  await pass(1_000);
  void start(options);
  expect((await failure(old)).code).toBe('PRODUCER_FENCED');
  await pass(2_000);
  expect(await values()).toEqual([0, 1]);
});

test.each(['CommitTransactionOffsets', 'EndTransaction'])(
  'a member that is expelled before its %s arrives doubles nothing',
  async (held) => {
    const { start, send, pass, values, wire, sleep } = await pipelineWorld(2);
    // It cannot give up a partition while its transaction hangs, so the group removes it.
    void start({ rebalanceTimeoutMs: 1_000, transactionTimeoutMs: 60_000 });
    await pass(1_000);
    wire.aroundCall = (method, call) => {
      if (method !== held) return call();
      wire.aroundCall = (_, next) => next();
      return sleep(8_000).then(call);
    };
    await send(numbers(0, 10));
    await pass(500);
    void start();
    await pass(20_000);
    expect(sorted(await values())).toEqual(numbers(0, 10));
  },
);

test('close commits what has finished, waits no longer than its limit, and a handler may call it', async () => {
  const { start, send, pass, run, values, sleep, offsets, connect } = await pipelineWorld();
  await send(numbers(0, 6));
  const slow = { commitIntervalMs: 600_000, order: 'partition' };
  const hanging = start({ ...slow, closeTimeoutMs: 1_000 }, async (record, out) => {
    copy(record, out);
    if (record.value === 2) await sleep(600_000, out.signal);
  });
  await pass(1_000);
  await run(Promise.all([hanging.close(), hanging]));
  expect(await values()).toEqual([0, 1]);
  const other = await connect();
  const closer = async (record, out) => {
    copy(record, out);
    if (record.value === 4) await other.close();
  };
  await run(start(slow, closer, other));
  expect([await values(), await offsets()]).toEqual([numbers(0, 4), [4]]);
});

test('the signal of close ends a commit that gets no answer', async () => {
  const { start, send, pass, lose } = await pipelineWorld();
  const pipeline = start({ output: { deliveryTimeoutMs: 3_600_000 } });
  lose('EndTransaction', 'request', Number.POSITIVE_INFINITY);
  await send([0]);
  await pass(1_000);
  let isOver = false;
  void Promise.all([pipeline.close({ signal: AbortSignal.abort() }), pipeline]).then(
    () => (isOver = true),
  );
  await pass(5_000);
  expect(isOver).toBe(true);
});

test.each([1, 2, 3, 4].slice(0, effort(4)))(
  'each record comes out once while members come and go, calls fail and brokers die (%i)',
  async (seed) => {
    const world = await pipelineWorld(4, { nodes: 3 });
    const { start, send, pass, values, wire, sleep, cluster, env } = world;
    for (const topic of ['in', 'out'])
      for (const partition of numbers(0, 4))
        await cluster.move(topic, partition, ...[2, 3, 1].map((id) => ((id + partition) % 3) + 1));
    const chance = (percent) => (env.random.uint32() + seed) % 100 < percent;
    wire.onProduce = () => (chance(3) ? 'drop after' : 'answer');
    wire.aroundCall = async (method, call) => {
      if (!method.includes('Transaction')) return await call();
      if (chance(5)) await sleep(700 * seed);
      const response = await call();
      if (chance(10)) throw failedCall();
      return response;
    };
    const join = () =>
      start({ transactionTimeoutMs: 1_500, rebalanceTimeoutMs: 2_000 }, (record, out) =>
        sleep(env.random.uint32() % 200).then(() => copy(record, out)),
      );
    const members = [join()];
    for (const round of numbers(0, 24)) {
      await send(numbers(50 * round, 50 * round + 50));
      await pass(130 * seed);
      if (members.length < 2 || chance(50)) members.push(join());
      else members.shift().stop();
      if (round % 8 === 3) await cluster.killNode(2 + (seed % 2));
      if (round % 8 === 6) await cluster.startNode(2 + (seed % 2));
      if (round % 5 === 0) wire.dropStreams(1 + (round % 3));
    }
    await pass(60_000);
    const all = await values();
    expect(sorted(all)).toEqual(numbers(0, 1_200));
    for (const partition of numbers(0, 4)) {
      const own = all.filter((value) => value % 4 === partition);
      expect(own).toEqual(sorted(own));
    }
    expect(cluster.errors).toEqual([]);
  },
);

test('the offset of a deleted input does not move the group in a new topic of its name', async () => {
  const { start, send, pass, run, values, sleep, cluster, connect } = await pipelineWorld();
  await send(numbers(0, 5));
  start({}, (record, out) => sleep(record.value === 4 ? 3_000 : 0).then(() => copy(record, out)));
  await pass(1_000);
  await cluster.addTopic('in', 1);
  const producer = (await connect()).producer({ value: 'json' });
  await run(producer.sendBatch(numbers(100, 110).map((value) => ({ topic: 'in', value }))));
  await pass(30_000);
  expect((await values()).filter((value) => value >= 100)).toEqual(numbers(100, 110));
});

test('a backlog that does not fit into one time-out is committed in parts', async () => {
  const { start, send, pass, values, run, admin, warnings } = await pipelineWorld(2);
  await send(numbers(0, 200));
  await run(admin.setQuota({ user: 'ANONYMOUS' }, { producerByteRate: 100_000 }));
  const pad = 'x'.repeat(10_000);
  const pipeline = start({ transactionTimeoutMs: 2_000 }, ({ value }, out) =>
    out.send({ topic: 'out', value: [value, pad] }),
  );
  await pass(90_000);
  await run(pipeline.close());
  expect(sorted((await values()).map(([value]) => value))).toEqual(numbers(0, 200));
  expect(warnings().join()).toContain('the next ones are smaller');
});

test('a partition that comes while a backlog is committed in parts keeps its offset', async () => {
  const { start, send, pass, values, run, admin, offsets } = await pipelineWorld(2);
  const pad = 'x'.repeat(10_000);
  let busy = -1;
  const both = [true, false].map((stays) =>
    start({ transactionTimeoutMs: 2_000 }, ({ value, partition }, out) => {
      if (stays && busy < 0) busy = partition;
      out.send({ topic: 'out', value: [value, pad] });
    }),
  );
  await pass(3_000);
  await send([0, 1]);
  await pass(3_000);
  await run(admin.setQuota({ user: 'ANONYMOUS' }, { producerByteRate: 100_000 }));
  const backlog = numbers(1, 150).map((each) => 2 * each + busy);
  await send(backlog);
  await pass(1_000);
  await run(both[1].close());
  const late = 1_001 - busy;
  await send([late]);
  for (let seconds = 0; seconds < 90; seconds++) {
    await pass(1_000);
    expect((await offsets())[1 - busy]).toBeGreaterThan(0);
  }
  await run(both[0].close());
  expect(sorted((await values()).map(([value]) => value))).toEqual([0, 1, ...backlog, late]);
});

test('a refused result names its input', async () => {
  const { start, send, failure } = await pipelineWorld();
  await send(numbers(0, 5));
  const pipeline = start({}, ({ value }, out) =>
    out.send({ topic: value === 3 ? 'missing' : 'out', value }),
  );
  expect(await failure(pipeline)).toMatchObject({
    record: { topic: 'in', partition: 0, offset: 3 },
  });
});

test('a pipeline whose last commit fails rejects', async () => {
  const { start, send, pass, failure, cluster } = await pipelineWorld(1, { nodes: 2 });
  await cluster.move('out', 0, 2);
  await cluster.killNode(2);
  await send([1]);
  const pipeline = start({ output: { deliveryTimeoutMs: 1_000 } });
  await pass(3_000);
  pipeline.stop();
  expect(await failure(pipeline)).toMatchObject({ retriable: true });
});

test('a pipeline that loses its partitions in an outage warns and resolves; the next one goes on', async () => {
  const { start, send, pass, run, cluster, warnings, values } = await pipelineWorld();
  await send([1]);
  const outage = Promise.withResolvers<void>();
  const pipeline = start({}, (record, out) => outage.promise.then(() => copy(record, out)));
  await pass(2_000);
  await cluster.killNode(1);
  outage.resolve();
  await run(Promise.all([pipeline.close(), pipeline.done]));
  expect(warnings().join()).toContain('records since its last commit come again');
  await cluster.startNode(1);
  void start();
  await pass(30_000);
  expect(await values()).toEqual([1]);
});

test('a transaction cannot move the offsets of a group with members', async () => {
  const { start, pass, failure, producer } = await pipelineWorld();
  start();
  await pass(1_000);
  const moved = producer().transaction((tx) =>
    tx.commitOffsets('g', [{ topic: 'in', partition: 0, nextOffset: 9 }]),
  );
  expect(await failure(moved)).toMatchObject({ code: 'NON_EMPTY_GROUP' });
});

test.each(['stopped', 'idle'])(
  'a pipeline that was %s for a month goes on where it was, though its ids have expired',
  async (state) => {
    const settings = {
      'log.retention.ms': '-1',
      'log.retention.check.interval.ms': '10s',
      'offsets.retention.check.interval.ms': '10s',
      'transactional.id.expiration.ms': '20s',
    };
    const { start, send, pass, run, values, cluster, client } = await pipelineWorld(1, {
      settings,
    });
    const options = { transactionalId: 'billing' };
    await send([1, 2]);
    let pipeline = start(options);
    await pass(2_000);
    if (state === 'stopped') await run(pipeline.close());
    cluster.servers.node(1).machine.env.clock.jumpWall(30 * 86_400_000);
    await pass(120_000);
    expect((await run(client.admin().listTransactions())).transactions).toEqual([]);
    if (state === 'stopped') pipeline = start(options);
    await send([3]);
    await pass(5_000);
    await run(pipeline.close());
    expect(await values()).toEqual([1, 2, 3]);
  },
);

test('a result that is too large for its topic reaches onError', async () => {
  const { start, send, pass, values, offsets } = await pipelineWorld();
  await send(numbers(0, 3));
  void start(
    {
      onError(error, _, { send }) {
        send({ topic: 'out', value: error.code });
        return 'skip';
      },
    },
    ({ value }, out) => out.send({ topic: 'out', value: value === 1 ? 'x'.repeat(2e6) : value }),
  );
  await pass(3_000);
  expect([await values(), await offsets()]).toEqual([[0, 'MESSAGE_TOO_LARGE', 2], [3]]);
});

test('a large result is stored if it fits once compressed, or after its limit was raised', async () => {
  const { start, send, pass, values, admin, run } = await pipelineWorld();
  const large = ({ value }, out) => out.send({ topic: 'out', value: 'x'.repeat(value) });
  const compressing = start({ output: { compression: 'gzip' } }, large);
  await send([2e6]);
  await pass(3_000);
  await run(compressing.close());
  void start({}, large);
  await send([1]);
  await pass(3_000);
  const set = { 'max.message.bytes': '3000000' };
  await run(admin.alterConfigs([{ name: 'out', set }]));
  await send([2e6]);
  await pass(3_000);
  expect((await values()).map(({ length }) => length)).toEqual([2e6, 1, 2e6]);
});

test.each([
  ['as it was read', {}, () => {}, { total: 1, coupon: 'X' }],
  ['through plain JSON', { value: 'json' }, () => {}, { total: 1, coupon: 'X' }],
  ['after a change', {}, (value) => Object.assign(value, { total: 2 }), { total: 2 }],
])('onError sets a record aside %s', async (_, output, change, stored) => {
  const { client, start, run, pass, values } = await pipelineWorld();
  await run(
    client.producer({ value: 'json' }).send({ topic: 'in', value: { total: 1, coupon: 'X' } }),
  );
  const validate = ({ total }) => ({ value: { total } });
  void start(
    {
      value: { '~standard': { version: 1, vendor: 'test', validate } },
      output,
      onError(_, record, { send }) {
        change(record.value);
        send({ ...record, topic: 'out' });
        return 'skip';
      },
    },
    () => Promise.reject(new Error('no')),
  );
  await pass(3_000);
  expect(await values()).toEqual([stored]);
});
