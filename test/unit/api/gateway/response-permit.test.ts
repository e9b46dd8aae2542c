import { expect, test, vi } from 'vitest';
import { ResponsePermit } from '../../../../src/api/gateway/response-permit.ts';
import { FetchBuffer } from '../../../../src/client/consumer/fetch-buffer.ts';
import { KeyStream } from '../../../../src/client/keys/key-stream.ts';
import { memoryOf } from '../../../support/listen-options.ts';
import { bytes, gatewayWorld, keyed, numbers, valuesOf, withSlowCallers } from './gateway-world.ts';

const MIB = 2 ** 20;

/** Room for four answers. */
function permits() {
  const due = new Map<() => void, number>();
  const timers = {
    after: (ms, work) => due.set(work, ms) && { cancel: () => due.delete(work) },
    nextTurn: queueMicrotask,
  };
  const [memory, stopped] = [memoryOf(32 * MIB, timers), new AbortController()];
  const told: string[] = [];
  const ask = (clientId, topic = 't', signal = new AbortController().signal) => {
    const caller = { principal: 'User:ANONYMOUS', clientId, host: '', signal };
    const permit = new ResponsePermit(memory, caller, topic, stopped.signal);
    permit.take(MIB).then(
      () => told.push(clientId),
      () => told.push(`${clientId} fails`),
    );
    return permit;
  };
  /** Fires the timers of this length, and returns who was told something since the last call. */
  const news = async (ms = 0) => {
    for (const [work, length] of [...due]) if (length === ms && due.delete(work)) work();
    await new Promise(setImmediate);
    return told.splice(0).join();
  };
  return { stopped, ask, news };
}

test('a program gets as many permits as are still free, and topics and programs alternate', async () => {
  const { ask, news } = permits();
  const first = [...'aaaabx'].map((program) => ask(program));
  expect(await news()).toBe('a,a,b,x');
  for (const program of 'ccd') ask(program);
  ask('e', 'other');
  expect(ask('f').tryTake(64 * 1024)).toBe(true);
  for (const at of [0, 1, 4, 5]) first[at].end();
  expect(await news()).toBe('c,a,d,e');
});

test('a permit that has grown holds up the others', async () => {
  const { ask, news } = permits();
  const large = ask('a');
  large.grow(100 * MIB);
  ask('b');
  expect(await news()).toBe('a');
  large.end();
  expect(await news()).toBe('b');
});

test('it also holds up those that have a permit, and they wait without one', async () => {
  const { ask, news } = permits();
  const [large, other] = [ask('a'), ask('b')];
  expect(await news()).toBe('a,b');
  large.grow(100 * MIB);
  expect([large.tryTake(MIB), other.tryTake(MIB)]).toEqual([true, false]);
  const taken = other.take(MIB);
  await news(1_000);
  expect([other.isTaken, other.bytes]).toEqual([false, 0]);
  large.end();
  await taken;
  expect(other.bytes).toBe(MIB);
});

test('a turn ends when its time is up, and the only answer of a program has longer', async () => {
  const { ask, news } = permits();
  for (const permit of [...'aabc'].map((program) => ask(program))) permit.leave(MIB);
  for (const program of 'defg') ask(program);
  expect(await news()).toBe('a,a,b,c');
  expect(await news(1_000)).toBe('d,e');
  expect(await news(5_000)).toBe('f,g');
});

test('a call stops waiting when its caller goes, its time is up, or the node stops', async () => {
  const { stopped, ask, news } = permits();
  for (const program of 'abcd') ask(program);
  await news();
  const gone = new AbortController();
  ask('e', 't', gone.signal);
  ask('f');
  gone.abort();
  expect(await news()).toBe('e fails');
  expect(await news(20_000)).toBe('f fails');
  ask('g');
  stopped.abort();
  expect(await news(1_000)).toBe('g fails');
});

test.for([
  ['a topic', 1],
  ['a topic', 3],
  ['a key', 1],
  ['a key', 3],
])(
  'the readers of %s that one write wakes fetch it in turns, with %i nodes',
  async ([kind, nodes]) => {
    // One program has room for two answers.
    const settings = { 'queued.max.request.bytes': `${16 * MIB}` };
    const { ask, begin, run, admin, pass } = await gatewayWorld(1, { nodes, settings });
    await run(admin.createTable('prices', { partitionCount: 1 }));
    const of = kind === 'a key' ? { topic: 'prices', key: bytes('tea') } : {};
    const value = Buffer.alloc(600_000, 'a');
    using _ = withSlowCallers();
    const polls = numbers(nodes).flatMap((at) =>
      numbers(6).map(() => begin('read', { ...of, node: Number(at) + 1, waitMs: 20_000 })),
    );
    using pushes = vi.spyOn(FetchBuffer.prototype, 'push');
    using messages = vi.spyOn(KeyStream.prototype, 'onMessage');
    const copies = () =>
      pushes.mock.calls.filter(([, batches]) => batches.length > value.length).length +
      messages.mock.calls.flatMap(([{ reads = [] }]) => reads.flatMap(({ records }) => records))
        .length;
    await pass(500);
    await ask(kind === 'a key' ? 'append' : 'send', {
      ...of,
      values: [value],
      records: [{ value }],
    });
    await pass(500);
    expect(copies()).toBe(2 * nodes);
    await run(admin.createTopic({ name: 'small' }));
    await ask('send', { topic: 'small', records: keyed(['a']) });
    expect(valuesOf(await ask('read', { topic: 'small' }))).toEqual(['a']);
    expect(copies()).toBe(2 * nodes);
    for (const { records } of await run(Promise.all(polls)))
      expect(records.map((record) => record.value.length)).toEqual([value.length]);
    expect(copies()).toBe(6 * nodes);
  },
);

test('a reader between two calls fetches no large record, also after it has had one', async () => {
  const { ask, pass } = await gatewayWorld(2, { nodes: 1 });
  let { cursor } = await ask('read');
  using pushes = vi.spyOn(FetchBuffer.prototype, 'push');
  for (const round of [0, 1]) {
    await ask('send', { records: [{ value: Buffer.alloc(600_000), partition: round }] });
    await pass(500);
    expect(pushes).toHaveBeenCalledTimes(round);
    const response = await ask('read', { cursor });
    expect(response.records).toMatchObject([{ partition: round }]);
    ({ cursor } = response);
    await pass(100);
  }
});

test('a small batch that is compressed waits for a turn, too', async () => {
  const settings = { 'queued.max.request.bytes': `${16 * MIB}` };
  const { begin, root, run, pass } = await gatewayWorld(1, { nodes: 1, settings });
  await run(root.producer({ compression: 'lz4' }).send({ topic: 't', value: 'a'.repeat(600_000) }));
  using _ = withSlowCallers();
  let answered = 0;
  const reads = numbers(6).map(() => begin('read', {}).finally(() => answered++));
  await pass(500);
  expect(answered).toBe(2);
  for (const { records } of await run(Promise.all(reads))) expect(records).toHaveLength(1);
});

/** Room for a few large records, and an idle member, which would be the first to go. */
async function withMember() {
  const world = await gatewayWorld(1, {
    nodes: 1,
    settings: { 'queued.max.request.bytes': `${16 * MIB}`, 'gateway.memory.bytes': `${6 * MIB}` },
  });
  await world.run(world.admin.createTopic({ name: 'quiet' }));
  const member = { topics: ['quiet'], waitMs: 1 };
  const { cursor } = await world.ask('consume', member);
  const isKept = async () => (await world.ask('consume', { ...member, cursor })).cursor === cursor;
  return { ...world, isKept };
}

test('readers that wait for a turn within a backlog take no memory from members', async () => {
  const { ask, begin, run, isKept } = await withMember();
  for (const _ of numbers(4)) await ask('send', { records: [{ value: Buffer.alloc(600_000) }] });
  using _ = withSlowCallers();
  async function readAll() {
    const offsets = [];
    for (let cursor = ''; offsets.length < 4;) {
      const response = await begin('read', { cursor });
      offsets.push(...response.records.map(({ offset }) => offset));
      ({ cursor } = response);
    }
    return offsets;
  }
  expect(await run(Promise.all(numbers(8).map(readAll)))).toEqual(Array(8).fill([0, 1, 2, 3]));
  expect(await isKept()).toBe(true);
});

test('a reader that waits again no longer counts for its last answer', async () => {
  const { ask, begin, run, pass, isKept } = await withMember();
  await ask('send', { records: [{ value: Buffer.alloc(600_000) }] });
  const polls = [];
  for (const _ of numbers(8)) {
    const { cursor } = await ask('read');
    polls.push(begin('read', { cursor, waitMs: 2_000 }));
    await pass(10);
  }
  expect((await ask('consume', { group: 'other' })).records).toHaveLength(1);
  await run(Promise.all(polls));
  expect(await isKept()).toBe(true);
});

test('a permit counts for what its batch has decompressed to', async () => {
  const { ask, root, run } = await gatewayWorld(1, { nodes: 1 });
  const producer = root.producer({ compression: 'zstd', batchBytes: 8 * MIB, value: 'string' });
  await run(producer.sendBatch(numbers(50).map(() => ({ topic: 't', value: 'a'.repeat(1e5) }))));
  using grow = vi.spyOn(ResponsePermit.prototype, 'grow');
  await ask('read', { limit: 1 });
  expect(Math.max(...grow.mock.calls.flat())).toBeGreaterThan(5e6);
});
