import { expect, test } from 'vitest';
import { sendId } from '../../../../src/api/gateway/tokens.ts';
import { partitionForKey } from '../../../../src/client/producer/partitioner.ts';
import { hostOf } from '../../../support/server-cluster.ts';
import { bytes, gatewayWorld, keyed, numbers } from './gateway-world.ts';

test('a repeat is stored once, through any node, with more partitions and with other leaders', async () => {
  const { ask, drain, admin, run, pass, cluster } = await gatewayWorld(3);
  const records = [
    ...keyed(numbers(20)),
    { value: bytes('keyless') },
    { value: bytes('late'), delayMs: 1 },
  ];
  const request = { id: (await ask('send')).nextId, records };
  const { positions } = await ask('send', request);
  const partitionsFor = (count: number) =>
    numbers(20).map((key) => ({ partition: partitionForKey(key, count) }));
  expect(positions.slice(0, 20)).toMatchObject(partitionsFor(3));
  await run(admin.createPartitions([{ name: 't', totalCount: 7 }]));
  await pass(2_000);
  for (const node of [1, 2, 3])
    expect((await ask('send', { ...request, node })).positions).toEqual(positions);
  await cluster.killNode(3);
  const last = await ask('send', { ...request, node: 2 });
  expect(last.positions).toEqual(positions);
  await pass(2_000);
  expect((await drain('read', { node: 1 })).values.sort()).toEqual(
    [...numbers(20), 'keyless', 'late'].sort(),
  );
  const next = await ask('send', { id: last.nextId, records: keyed(numbers(20)), node: 1 });
  expect(next.positions).toMatchObject(partitionsFor(7));
});

test('a used id is refused for other records, and after a later one', async () => {
  const { ask, refusal, drain } = await gatewayWorld();
  const { nextId: id } = await ask('send');
  const { nextId } = await ask('send', { id, records: keyed(['a']) });
  for (const node of [1, 2, 3])
    expect(await refusal('send', { id, records: keyed(['b']), node })).toMatch(
      /^INVALID_ARGUMENT.*used for other records/,
    );
  const third = await ask('send', { id: nextId, records: keyed(['b']) });
  expect(await refusal('send', { id, records: keyed(['a']) })).toMatch(
    /^INVALID_ARGUMENT.*a later one/,
  );
  expect((await drain('read')).values).toEqual(['a', 'b']);
  await ask('send', { id: third.nextId, records: [{ delayMs: 1 }], node: 1 });
  expect(await refusal('send', { id: third.nextId, records: [{ delayMs: 2 }], node: 2 })).toMatch(
    /used for other records/,
  );
});

test('ids go on after the last epoch of a producer', async () => {
  const { ask, drain } = await gatewayWorld();
  let id = sendId.write({ ...sendId.read((await ask('send')).nextId), serial: 32_766 });
  for (const value of numbers(4)) id = (await ask('send', { id, records: keyed([value]) })).nextId;
  expect((await drain('read')).values).toEqual(numbers(4));
});

test('several batches of a partition are recognised, and come back in answers below 4 MiB', async () => {
  const { ask, drain, refusal } = await gatewayWorld();
  const large = (count: number) => Array(count).fill({ value: Buffer.alloc(900_000) });
  const request = { id: (await ask('send')).nextId, records: large(5) };
  expect(await ask('send', request)).toEqual(await ask('send', request));
  expect(await refusal('send', { ...request, records: large(6) })).toMatch(
    /^INVALID_ARGUMENT.*at most 2000000 bytes/,
  );
  expect((await drain('read')).values).toHaveLength(5);
});

test('a delayed record waits, and one of the same name replaces it', async () => {
  const { ask, drain, pass } = await gatewayWorld();
  for (const value of ['a', 'b'])
    await ask('send', { records: [{ value: bytes(value), delayMs: 5_000, scheduleId: 'x' }] });
  expect((await drain('read')).values).toEqual([]);
  await pass(6_000);
  expect((await drain('read')).values).toEqual(['b']);
});

test('only an outage is UNAVAILABLE', async () => {
  const { ask, refusal, cluster, user, run, admin, pass } = await gatewayWorld();
  const { nextId: id } = await ask('send');
  await user('ann', { producer: 't' });
  for (const [fields, expected] of [
    [{ topic: '' }, /^INVALID_ARGUMENT.*names no topic/],
    [{ topic: 'none' }, /^NOT_FOUND.*does not exist/],
    [{ id: 'mine' }, /^INVALID_ARGUMENT.*send no records/],
    [{ id, user: 'ann' }, /^PERMISSION_DENIED.*another user/],
    [{ records: [{ partition: 1 }] }, /^INVALID_ARGUMENT.*partitions 0 to 0/],
    [{ records: [{ timestampMs: -2 }] }, /^INVALID_ARGUMENT.*timestamp_ms/],
    [{ records: [{ delayMs: 2 ** 50 }] }, /^INVALID_ARGUMENT.*delayed record 1/],
    [{ records: [{ value: Buffer.alloc(2e6) }] }, /^INVALID_ARGUMENT.*smaller records/],
    [{ records: keyed(numbers(10_001)) }, /^INVALID_ARGUMENT.*at most 10000/],
  ])
    expect(await refusal('send', fields)).toMatch(expected);
  const logged = [...cluster.servers.nodes.values()].flatMap(({ log }) => log);
  expect(JSON.stringify(logged)).toContain('RecordService/Send');
  await run(admin.deleteTopic('t'));
  await run(admin.createTopic({ name: 't', partitionCount: 1, replicationFactor: 3 }));
  await pass(100);
  expect(await refusal('send', { id, node: 1 })).toMatch(/^FAILED_PRECONDITION.*created again/);
  for (const node of [2, 3]) await cluster.killNode(node);
  expect(await refusal('send', { records: [{}], node: 1 })).toMatch(/^UNAVAILABLE/);
});

test('the quota of the caller counts once', async () => {
  const { ask, user, run, admin, pass, elapsedMs } = await gatewayWorld();
  await user('ann', { producer: 't' });
  await run(admin.setQuota({ user: 'ann' }, { producerByteRate: 10_000 }));
  await pass(100);
  const startMs = elapsedMs();
  for (const _ of numbers(40))
    await ask('send', { user: 'ann', records: [{ value: Buffer.alloc(10_000) }] });
  expect(elapsedMs() - startMs).toBeGreaterThan(25_000);
  expect(elapsedMs() - startMs).toBeLessThan(45_000);
});

test('a used id is refused for other records also by new leaders, and after restarts', async () => {
  const { ask, refusal, drain, cluster, pass } = await gatewayWorld();
  const requests = [];
  for (const delayMs of [0, 3_600_000]) {
    // The second epoch of a producer is checked more strictly than its first.
    const first = await ask('send', { id: (await ask('send')).nextId, records: [{ delayMs }] });
    requests.push({ id: first.nextId, records: [{ value: bytes('a'), delayMs }] });
    await ask('send', requests.at(-1));
  }
  for (const node of [1, 2, 3]) {
    await cluster.killNode(node);
    await pass(5_000);
    await cluster.startNode(node);
    await pass(5_000);
    for (const request of requests) {
      await ask('send', request);
      const records = [{ ...request.records[0], value: bytes('b') }];
      expect(await refusal('send', { ...request, records })).toMatch(/used for other records/);
    }
  }
  expect((await drain('read')).values).toEqual([undefined, 'a']);
});

test('an older id is refused also by a partition that no later request has reached', async () => {
  const { ask, refusal } = await gatewayWorld(2, { nodes: 1 });
  const { nextId: id } = await ask('send');
  const { nextId } = await ask('send', { id, records: [{ partition: 0 }] });
  await ask('send', { id: nextId, records: [{ partition: 1 }] });
  expect(await refusal('send', { id, records: [{ partition: 0, value: bytes('other') }] })).toMatch(
    /a later one/,
  );
});

test('batches fit a lowered max.message.bytes, and a repeat keeps them when it is raised', async () => {
  const { ask, refusal, run, admin, pass, drain } = await gatewayWorld();
  const limit = async (bytes: number) => {
    await run(admin.alterConfigs([{ name: 't', set: { 'max.message.bytes': `${bytes}` } }]));
    await pass(100);
  };
  const records = (count: number) => Array(count).fill({ value: Buffer.alloc(3_000) });
  const { nextId: id } = await ask('send');
  await limit(10_000);
  const request = {
    id: (await ask('send', { id, records: records(9) })).nextId,
    records: records(9),
  };
  expect(await refusal('send', { ...request, records: records(16) })).toMatch(
    /^INVALID_ARGUMENT.*6 batches of 10000 bytes.*raise max.message.bytes/,
  );
  const { positions } = await ask('send', request);
  await ask('send', { records: records(100) });
  await limit(1_000_000);
  expect((await ask('send', request)).positions).toEqual(positions);
  await limit(5_000);
  expect(await refusal('send', { ...request, records: records(4) })).toMatch(/was lowered since/);
  expect((await drain('read')).values).toHaveLength(118);
});

test('without an id, the node stores nothing twice when a leader dies', async () => {
  const { ask, begin, run, pass, drain, cluster, admin } = await gatewayWorld(3);
  const { partitions } = await run(admin.describeTopic('t'));
  const { partition, replicaIds } = partitions.find(({ leaderId }) => leaderId === 3);
  const node = replicaIds.at(-1);
  await ask('send', { node, records: [{ partition, value: bytes('a') }] });
  // The next leader gets the record, but the caller's node gets no answer.
  cluster.servers.wires.cutOneWay(hostOf(3), hostOf(node));
  const sent = begin('send', { node, records: [{ partition, value: bytes('b') }] });
  await pass(200);
  await cluster.killNode(3);
  await run(sent);
  expect((await drain('read', { node: 1 })).values).toEqual(['a', 'b']);
});

test('a repeat completes a request of which a partition has only the first batch', async () => {
  const { ask, begin, run, admin, pass, drain, cluster } = await gatewayWorld();
  const records = [900_000, 900_000].map((size) => ({ value: Buffer.alloc(size) }));
  const request = { id: (await ask('send')).nextId, records };
  const { leaderId } = (await run(admin.describeTopic('t'))).partitions[0];
  const log = cluster.servers
    .node(leaderId)
    .server.broker.services.logs.log({ topic: 't', partition: 0 });
  const node = (leaderId % 3) + 1;
  begin('send', { ...request, node }).catch(() => {});
  while (log.logEndOffset === 0) await pass(0.1);
  await cluster.killNode(node);
  await pass(5_000);
  expect((await drain('read', { node: leaderId })).values).toHaveLength(1);
  const { positions } = await ask('send', { ...request, node: leaderId });
  expect(positions).toMatchObject([{ offset: 0 }, { offset: 1 }]);
});

test('a request with a record that is too large, or too many batches, stores nothing', async () => {
  const { refusal, run, admin, pass, drain } = await gatewayWorld();
  await run(admin.alterConfigs([{ name: 't', set: { 'max.message.bytes': '4096' } }]));
  await pass(100);
  const ofSize = (size) => ({ value: Buffer.alloc(size) });
  const records = [ofSize(1), { ...ofSize(1), delayMs: 1 }, ofSize(5_000)];
  expect(await refusal('send', { records })).toMatch(/^INVALID_ARGUMENT.*4096 bytes/);
  expect(await refusal('send', { records: Array(101).fill(ofSize(3_000)) })).toMatch(
    /^INVALID_ARGUMENT.*101 batches/,
  );
  await pass(2_000);
  expect((await drain('read')).values).toEqual([]);
});

test('a request gets through that takes long under its quota', async () => {
  const { ask, user, run, admin, pass, drain } = await gatewayWorld();
  await user('ann', { producer: 't' });
  await run(admin.setQuota({ user: 'ann' }, { producerByteRate: 10_000 }));
  await pass(100);
  for (const _ of numbers(3))
    await ask('send', { user: 'ann', records: [{ value: Buffer.alloc(300_000) }] });
  expect((await drain('read')).values).toHaveLength(3);
});

test('the writes of a caller over its quota leave room for others, and all are stored', async () => {
  const settings = { 'queued.max.request.bytes': '4000000' };
  const { begin, ask, refusal, user, run, admin, pass } = await gatewayWorld(1, { settings });
  await user('ann', { producer: 't' });
  await run(admin.setQuota({ user: 'ann' }, { producerByteRate: 100_000 }));
  await pass(100);
  const request = { node: 1, user: 'ann', records: [{ value: Buffer.alloc(50_000) }] };
  const outcomes = Promise.allSettled(numbers(20).map(() => begin('send', request)));
  await pass(500);
  await ask('send', { ...request, user: 'root' });
  const refused = (await run(outcomes)).flatMap(({ reason }) => reason?.status ?? []);
  expect(refused.length).toBeGreaterThan(10);
  expect(refused.length).toBeLessThan(17);
  for (const status of refused)
    expect(status).toMatchObject({ code: 14, message: expect.stringContaining('of User:ann') });
  await ask('send', request);
  const huge = { records: numbers(4).map(() => ({ value: Buffer.alloc(500_000) })) };
  expect(await refusal('send', huge)).toMatch(/^INVALID_ARGUMENT: .*queued.max.request.bytes/);
});

test('throttled writes whose callers have hung up take their share until their stream ends', async () => {
  const settings = { 'queued.max.request.bytes': '4000000' };
  const { begin, user, run, admin, pass } = await gatewayWorld(1, { settings });
  await user('ann', { producer: 't' });
  await run(admin.setQuota({ user: 'ann' }, { producerByteRate: 1_000 }));
  await pass(100);
  const request = { node: 1, user: 'ann', records: [{ value: Buffer.alloc(50_000) }] };
  async function isRefused() {
    const hangUp = new AbortController();
    const outcome = begin('send', { ...request, signal: hangUp.signal }).catch(
      ({ message }) => message,
    );
    await pass(200);
    hangUp.abort();
    return /running writes/.test(await run(outcome));
  }
  const refusals = [];
  for (const _ of numbers(8)) refusals.push(await isRefused());
  await pass(3_000);
  expect([refusals[0], refusals.at(-1), await isRefused()]).toEqual([false, true, false]);
});

test('an id from before a growth routes by the new partitions, once, also after another growth', async () => {
  const { ask, drain, admin, run, pass } = await gatewayWorld(3);
  const request = { id: (await ask('send')).nextId, records: keyed(numbers(20)) };
  const grow = async (totalCount) => {
    await run(admin.createPartitions([{ name: 't', totalCount }]));
    await pass(500);
  };
  await grow(4);
  const { positions } = await ask('send', request);
  expect(positions).toMatchObject(
    numbers(20).map((key) => ({ partition: partitionForKey(key, 4) })),
  );
  expect((await ask('send', request)).positions).toEqual(positions);
  await grow(7);
  const last = await ask('send', request);
  expect(last.positions).toEqual(positions);
  await ask('send', { id: last.nextId, records: keyed(numbers(20, 20)) });
  expect((await drain('read')).values.sort()).toEqual(numbers(40).sort());
});
