import { describe, expect, test, vi } from 'vitest';
import { Sessions } from '../../../../src/api/gateway/sessions.ts';
import { memberCursor } from '../../../../src/api/gateway/tokens.ts';
import { delay } from '../../../../src/base/env/abortable.ts';
import { fetchMethod } from '../../../../src/base/rpc/api/log-service.ts';
import { FetchBuffer } from '../../../../src/client/consumer/fetch-buffer.ts';
import { FetchConnection } from '../../../../src/client/consumer/fetch-connection.ts';
import { OffsetLookup } from '../../../../src/client/consumer/offset-lookup.ts';
import { Worker } from '../../../../src/client/queue/worker.ts';
import { withDistances } from '../../../support/distances.ts';
import { hostOf } from '../../../support/server-cluster.ts';
import { gatewayWorld, numbers, withSlowCallers } from './gateway-world.ts';

const MIB = 2 ** 20;
const LARGE = 600_000;

/** One program has turns for two large answers. */
async function smallNode({ memoryBytes = 2 * MIB, nodes = 1, partitions = 1 } = {}) {
  const world = await gatewayWorld(partitions, {
    nodes,
    settings: {
      'queued.max.request.bytes': `${16 * MIB}`,
      'gateway.memory.bytes': `${memoryBytes}`,
    },
  });
  await world.run(world.admin.createQueue('q', { topics: ['t'] }));
  /** Sends batches of `count` records to the partitions in turn. */
  async function fill(batches: number, count = 1) {
    const value = Buffer.alloc(LARGE / count);
    for (const at of numbers(batches)) {
      const partition = Number(at) % partitions;
      await world.ask('send', { records: Array(count).fill({ value, partition }) });
    }
  }
  return { ...world, fill };
}

const placesOf = ({ jobs, records = jobs }): string[] =>
  records.map(({ partition, offset }) => `${partition}.${offset}`);
const memberOf = ({ cursor }): number => memberCursor.read(cursor).member;

function withOldLeaders() {
  const { decode } = fetchMethod.request;
  return vi.spyOn(fetchMethod.request, 'decode').mockImplementation((bytes) => ({
    ...decode(bytes),
    announceAboveBytes: 0,
    pullAboveBytes: 0,
  }));
}

test.for([
  { name: 'consume', nodes: 1, waitMs: 1_000 },
  { name: 'consume', nodes: 3, waitMs: 1 },
  { name: 'consume', nodes: 1, waitMs: 1_000, hasOldLeaders: true },
  { name: 'take', nodes: 1, waitMs: 1_000 },
])('a backlog above the memory comes once: %o', async ({ name, nodes, waitMs, hasOldLeaders }) => {
  using _ = hasOldLeaders ? withOldLeaders() : undefined;
  const { ask, begin, run, pass, fill } = await smallNode({ nodes, partitions: 6 });
  const request = { node: 1, limit: 4, waitMs };
  const first = [];
  for (const _ of numbers(6)) first.push(await ask(name, request));
  await fill(12, 6);
  using touch = vi.spyOn(Sessions.prototype, 'touch');
  const places = [];
  let responses = first;
  for (let round = 0; places.length < 72; round++) {
    expect(round).toBeLessThan(40);
    responses = await run(
      Promise.all(responses.map(({ cursor }) => begin(name, { ...request, cursor }))),
    );
    expect(responses.map(memberOf)).toEqual(first.map(memberOf));
    places.push(...responses.flatMap(placesOf));
    await pass(1_500);
    const members = [...new Set(touch.mock.calls.flat())];
    expect(members.reduce((sum, each) => sum + each.recordBytes, 0)).toBeLessThan(2 * MIB);
  }
  expect([places.length, new Set(places).size]).toEqual([72, 72]);
});

test.for([1, 3])('partitions on %i nodes take turns, also between drops', async (nodes) => {
  const { ask, pass, fill } = await smallNode({ nodes, partitions: 3, memoryBytes: MIB });
  await fill(9, 6);
  const partitions = [];
  let cursor = '';
  for (const _ of numbers(6)) {
    const response = await ask('consume', { node: 1, cursor, limit: 1 });
    ({ cursor } = response);
    partitions.push(response.records[0].partition);
    await pass(1_500);
  }
  expect(partitions.sort()).toEqual([0, 0, 1, 1, 2, 2]);
});

test.for([false, true])(
  'a caller with short waits and long pauses gets all records (old leaders: %s)',
  async (hasOldLeaders) => {
    using _ = hasOldLeaders ? withOldLeaders() : undefined;
    const { ask, pass, env } = await smallNode({ nodes: 3, partitions: 6, memoryBytes: MIB });
    const { onMessage } = FetchConnection.prototype;
    using _late = vi
      .spyOn(FetchConnection.prototype, 'onMessage')
      .mockImplementation(function (sent) {
        env.timers.after(5 * this.nodeId, () => onMessage.call(this, sent));
      });
    const request = { node: 1, waitMs: 1 };
    for (const group of numbers(14)) await ask('consume', { ...request, group });
    let { cursor } = await ask('consume', request);
    // No leader has enough to announce.
    const value = Buffer.alloc(30_000);
    await ask('send', { records: numbers(6).map((at) => ({ value, partition: Number(at) })) });
    const places = [];
    for (const _ of numbers(6)) {
      await pass(1_500);
      const response = await ask('consume', { ...request, cursor });
      ({ cursor } = response);
      places.push(...placesOf(response));
    }
    expect(places.sort()).toEqual(numbers(6).map((partition) => `${partition}.0`));
  },
);

test('partitions of one leader take turns under a quota', async () => {
  const { ask, pass, fill, run, admin } = await smallNode({ partitions: 2, memoryBytes: MIB });
  await fill(4, 6);
  await run(admin.setQuota({ user: 'root' }, { consumerByteRate: 100_000 }));
  const partitions = [];
  let cursor = '';
  for (const _ of numbers(6)) {
    const response = await ask('consume', { cursor, limit: 1, waitMs: 20_000 });
    ({ cursor } = response);
    partitions.push(response.records[0].partition);
    await pass(1_100);
  }
  expect(partitions.sort()).toEqual([0, 0, 0, 1, 1, 1]);
});

test('a partition whose next records are deleted is served once it has found its offset', async () => {
  const { ask, pass, fill, run, admin, env } = await smallNode({ partitions: 2, memoryBytes: MIB });
  await fill(6, 6);
  const first = await ask('consume', { limit: 1 });
  const partition = 1 - first.records[0].partition;
  await pass(1_100);
  await run(admin.deleteRecords([{ topic: 't', partition, beforeOffset: 6 }]));
  const { find } = OffsetLookup.prototype;
  using _ = vi.spyOn(OffsetLookup.prototype, 'find').mockImplementation(async function (...call) {
    await delay(100, env.timers);
    return await find.apply(this, call);
  });
  let { cursor } = first;
  const places = [];
  for (const _ of numbers(3)) {
    const next = await ask('consume', { cursor, limit: 1 });
    ({ cursor } = next);
    places.push(...placesOf(next));
    await pass(1_100);
  }
  expect(places).toContain(`${partition}.6`);
});

test('records of a topic that is deleted after their announcement count no longer', async () => {
  const { ask, pass, fill, run, admin } = await smallNode({ memoryBytes: 64 * MIB });
  await run(admin.createTopic({ name: 'quiet' }));
  const request = { topics: ['t', 'quiet'], waitMs: 1_000 };
  const { cursor } = await ask('consume', request);
  await fill(1);
  await pass(100);
  await run(admin.deleteTopic('t'));
  await pass(5_000);
  using touch = vi.spyOn(Sessions.prototype, 'touch');
  await ask('consume', { ...request, cursor });
  expect(touch.mock.lastCall[0].recordBytes).toBe(0);
});

test('a leader that hangs after its announcement holds up the others only once', async () => {
  const world = await smallNode({ nodes: 3, partitions: 3, memoryBytes: 64 * MIB });
  const { ask, fill, elapsedMs } = world;
  let { cursor } = await ask('consume', { waitMs: 1 });
  await fill(9);
  using _ = vi.spyOn(FetchConnection.prototype, 'sendAnnounced').mockImplementationOnce(() => {});
  const [places, startMs] = [[], elapsedMs()];
  for (const _ of numbers(6)) {
    const response = await ask('consume', { cursor });
    ({ cursor } = response);
    places.push(...placesOf(response));
  }
  expect(places).toEqual(['1.0', '2.0', '1.1', '2.1', '1.2', '2.2']);
  expect(elapsedMs() - startMs).toBeLessThan(2_000);
});

test('small writes that outpace the caller starve no announced batch', async () => {
  const { ask, fill, pass } = await smallNode({ nodes: 3, partitions: 2, memoryBytes: 64 * MIB });
  let { cursor } = await ask('consume', { waitMs: 1 });
  await fill(1);
  const places = [];
  for (const _ of numbers(4)) {
    await ask('send', { records: Array(2).fill({ value: Buffer.alloc(1), partition: 1 }) });
    await pass(100);
    const response = await ask('consume', { cursor, limit: 1 });
    ({ cursor } = response);
    places.push(...placesOf(response));
  }
  expect(places).toContain('0.0');
});

test('a near backlog starves no small record of a far leader that is evicted with it', async () => {
  const distancesMs = new Map<string, number>();
  using _far = withDistances(distancesMs);
  const { ask, pass, run, admin } = await smallNode({ nodes: 3, partitions: 3, memoryBytes: MIB });
  const { partitions } = await run(admin.describeTopic('t'));
  const [near, far] = [1, 3].map((id) => partitions.findIndex(({ leaderId }) => leaderId === id));
  const value = Buffer.alloc(50_000);
  await ask('send', { records: Array(20).fill({ value, partition: near }) });
  let { cursor } = await ask('consume', { node: 1, limit: 1 });
  using touch = vi.spyOn(Sessions.prototype, 'touch');
  distancesMs.set(hostOf(3), 50);
  const places = [];
  for (const at of numbers(4)) {
    const response = await ask('consume', { node: 1, cursor, limit: 1 });
    ({ cursor } = response);
    places.push(...placesOf(response));
    if (at === '0')
      await ask('send', { records: [{ value: Buffer.alloc(5_000), partition: far }] });
    await pass(500);
    touch.mock.lastCall[0].dropRecords();
  }
  expect(places).toContain(`${far}.0`);
});

describe.each(['consume', 'take'])('%s', (name) => {
  /** Six callers work on a large record each. The node has room for few of them. */
  async function busyCallers() {
    const world = await smallNode();
    await world.fill(7);
    const requests = numbers(6).map((group) => ({ group, limit: 1 }));
    const responses = [];
    for (const request of requests) responses.push(await world.ask(name, request));
    await world.pass(10_000);
    return { ...world, requests, responses };
  }

  test('callers in long work keep their large records, and hold up nobody', async () => {
    const { ask, requests, responses } = await busyCallers();
    expect(placesOf(await ask(name, { limit: 1 }))).toHaveLength(1);
    for (const [at, { cursor }] of responses.entries())
      await ask(name, { ...requests[at], cursor, leave: true });
  });

  test('a repeat of a dropped answer gets its records, and the first cursor finishes none', async () => {
    const { ask, refusal, fill, pass } = await smallNode({ memoryBytes: MIB });
    const before = await ask(name, { waitMs: 1 });
    await fill(1);
    const lost = await ask(name, { cursor: before.cursor });
    for (const group of numbers(2)) await ask('consume', { group });
    await pass(1_000);
    const again = await ask(name, { cursor: before.cursor });
    expect(again.cursor).not.toBe(lost.cursor);
    expect(memberOf(again)).toBe(memberOf(before));
    expect(
      (again.jobs ?? again.records).map(({ value, attempt }) => [value.length, attempt]),
    ).toEqual([[LARGE, name === 'take' ? 1 : 0]]);
    expect(await refusal(name, { cursor: lost.cursor, extend: true })).toMatch(/^FAILED_PRE/);
    const last = await ask(name, { cursor: lost.cursor });
    expect(placesOf(last)).toEqual(['0.0']);
    expect(placesOf(await ask(name, { cursor: last.cursor }))).toEqual([]);
  });

  test('a repeat that waits for a turn gets the answer of its first attempt', async () => {
    const { ask, begin, run, pass } = await smallNode({ memoryBytes: MIB });
    const { cursor } = await ask(name, { waitMs: 1 });
    await ask('send', { records: [{ value: Buffer.alloc(1_000_000) }] });
    using _ = withSlowCallers();
    const reads = numbers(2).map(() => begin('read', {}));
    await pass(100);
    const attempts = numbers(2).map(() => begin(name, { cursor }));
    const [first, repeat] = await run(Promise.all([...attempts, ...reads]));
    expect(repeat.cursor).toBe(first.cursor);
    expect(placesOf(await ask(name, { cursor: first.cursor }))).toEqual([]);
  });

  test('large answers take turns, also beyond wait_ms', async () => {
    const { begin, ask, run, pass, fill } = await smallNode({ memoryBytes: 64 * MIB });
    const requests = [];
    for (const group of numbers(6))
      requests.push({ group, cursor: (await ask(name, { group, waitMs: 1 })).cursor });
    await fill(name === 'take' ? 6 : 1);
    using _ = withSlowCallers();
    using pushes = vi.spyOn(FetchBuffer.prototype, 'push');
    let answered = 0;
    const polls = requests.map((request) =>
      begin(name, { ...request, waitMs: 200 }).finally(() => answered++),
    );
    await pass(500);
    expect([answered, pushes.mock.calls.length]).toEqual([2, name === 'take' ? 0 : 2]);
    for (const response of await run(Promise.all(polls)))
      expect(placesOf(response)).toHaveLength(1);
  });
});

test.for(['key', 'header'])('jobs with a large %s take turns', async (part) => {
  const { ask, begin, run, pass } = await smallNode({ memoryBytes: 64 * MIB });
  for (const at of numbers(3)) {
    const value = Buffer.alloc(LARGE, at);
    const record = part === 'key' ? { key: value } : { headers: [{ key: 'h', value }] };
    await ask('send', { records: [record] });
  }
  using _ = withSlowCallers();
  let answered = 0;
  const polls = numbers(3).map(() => begin('take', {}).finally(() => answered++));
  await pass(500);
  expect(answered).toBe(2);
  await run(Promise.all(polls));
});

test('the worker keeps no copy of a job that its caller has', async () => {
  const { ask, fill } = await smallNode();
  await fill(1);
  using finish = vi.spyOn(Worker.prototype, 'finish');
  await ask('take', { cursor: (await ask('take')).cursor, leave: true });
  expect(finish.mock.calls[0][0].job.record).toMatchObject({ offset: 0, value: undefined });
});

test('a member fetches a backlog only for a call, and each batch once', async () => {
  const { ask, pass, fill } = await smallNode({ memoryBytes: 64 * MIB });
  await fill(4, 2);
  using pushes = vi.spyOn(FetchBuffer.prototype, 'push');
  let cursor = '';
  for (const fetched of [1, 1, 2, 2, 3, 3, 4, 4]) {
    ({ cursor } = await ask('consume', { cursor, limit: 1 }));
    await pass(1_500);
    expect(pushes).toHaveBeenCalledTimes(fetched);
  }
});

/** Its call waits behind others, with a batch that is compressed. */
async function queuedMember(world, partition = 0) {
  const { ask, begin, root, run, pass } = world;
  const { cursor } = await ask('consume', { node: 1, waitMs: 1 });
  const producer = root.producer({ compression: 'lz4' });
  await run(producer.send({ topic: 't', partition, value: 'a'.repeat(LARGE) }));
  using _ = withSlowCallers();
  const reads = numbers(16).map(() => begin('read', { node: 1 }).catch(() => {}));
  await pass(200);
  const poll = begin('consume', { node: 1, cursor });
  await pass(200);
  return { poll, reads };
}

test('a member that waits for a turn leaves at once when its node stops', async () => {
  const world = await smallNode({ nodes: 3, partitions: 2, memoryBytes: 64 * MIB });
  const { poll } = await queuedMember(world);
  const stopped = world.cluster.servers.node(1).server.close();
  const { cursor, records } = await world.run(poll);
  expect([records, memberCursor.read(cursor).serial]).toEqual([[], 0]);
  await world.run(stopped);
});

test.for([0, 1])(
  'a batch of partition %i that waits for a turn goes only to its owner',
  async (at) => {
    const world = await smallNode({ partitions: 2, memoryBytes: 64 * MIB });
    const { poll, reads } = await queuedMember(world, at);
    const others = [];
    void world.root
      .consumer({ group: 'g', topics: ['t'] })
      .run(({ partition, offset }) => others.push(`${partition}.${offset}`));
    const own = placesOf(await world.run(poll));
    await world.run(Promise.all(reads));
    expect([...own, ...others]).toEqual([`${at}.0`]);
  },
);

test('one fetch brings the small backlogs of many partitions', async () => {
  const { ask } = await smallNode({ partitions: 40, memoryBytes: 64 * MIB });
  const value = Buffer.alloc(10_000);
  await ask('send', { records: numbers(40).map((at) => ({ value, partition: Number(at) })) });
  // A member's first fetch is small, as it does not know the size of the records yet.
  const { cursor, records } = await ask('consume');
  expect([...records, ...(await ask('consume', { cursor })).records]).toHaveLength(40);
});

test('idle readers go before the cache of a member', async () => {
  const { ask, fill } = await smallNode();
  for (const _ of numbers(32)) {
    await ask('read', { fromLatest: true });
    await ask('send', { records: [{}] });
  }
  await fill(1, 6);
  using pushes = vi.spyOn(FetchBuffer.prototype, 'push');
  let cursor = '';
  for (const limit of [32, 1, 1, 1]) ({ cursor } = await ask('consume', { cursor, limit }));
  expect(pushes.mock.calls.filter(([, bytes]) => bytes.length > LARGE)).toHaveLength(1);
});

test('a call at the end keeps its wait_ms, though the last response was evicted', async () => {
  const { ask, fill, elapsedMs } = await smallNode({ memoryBytes: MIB });
  await fill(1);
  const { cursor } = await ask('consume');
  const startMs = elapsedMs();
  await ask('consume', { cursor, waitMs: 1 });
  expect(elapsedMs() - startMs).toBeLessThan(1_000);
});
