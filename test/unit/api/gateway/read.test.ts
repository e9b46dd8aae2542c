import { expect, test, vi } from 'vitest';
import { RunningWrites } from '../../../../src/api/gateway/running-writes.ts';
import { Sessions } from '../../../../src/api/gateway/sessions.ts';
import { RpcCode } from '../../../../src/base/rpc/transport.ts';
import { bytes, gatewayWorld, keyed, numbers, valuesOf } from './gateway-world.ts';

test('a cursor outlasts its node, can be used again, and covers new partitions', async () => {
  const { ask, drain, cluster, admin, run, pass } = await gatewayWorld(3);
  await ask('send', { records: keyed(numbers(30)) });
  const first = await ask('read', { limit: 4, node: 3 });
  await run(admin.createPartitions([{ name: 't', totalCount: 4 }]));
  await ask('send', { records: [{ value: bytes(30), partition: 3 }] });
  await pass(100);
  for (const node of [1, 2]) {
    if (node === 2) await cluster.killNode(3);
    const { values } = await drain('read', { cursor: first.cursor, limit: 7, node });
    expect([...valuesOf(first), ...values].sort()).toEqual(numbers(31).sort());
  }
});

test('all partitions advance for a caller that gets a new reader each time', async () => {
  const { ask, pass, elapsedMs } = await gatewayWorld(3);
  const send = (partition: number) =>
    ask('send', { records: Array(20).fill({ partition, value: bytes('a') }) });
  await send(2);
  // Leaders without records hold up nobody.
  const startMs = elapsedMs();
  const responses = [];
  for (const _ of numbers(8)) responses.push(await ask('read', { node: 1, limit: 1 }));
  expect(elapsedMs() - startMs).toBeLessThan(250);
  for (const partition of [0, 1]) await send(partition);
  await pass(100);
  // The first calls move the kept readers away from this cursor.
  const { cursor } = responses[0];
  const partitions = new Set();
  for (const _ of numbers(24))
    partitions.add((await ask('read', { node: 1, limit: 1, cursor })).records[0].partition);
  expect([...partitions].sort()).toEqual([0, 1, 2]);
});

test('it leaves out aborted records and markers, and waits for new records', async () => {
  const { ask, begin, drain, root, run, failure, pass } = await gatewayWorld();
  const producer = root.producer({ transactionalId: 'x' });
  await run(producer.transaction((tx) => tx.send({ topic: 't', value: 'kept' })));
  await failure(
    producer.transaction((tx) =>
      tx.send({ topic: 't', value: 'aborted' }).then(() => Promise.reject(new Error('no'))),
    ),
  );
  const { values, cursor } = await drain('read');
  expect(values).toEqual(['kept']);
  const polls = [{ cursor }, { cursor }, { fromLatest: true }].map((from) =>
    begin('read', { ...from, waitMs: 9_000 }),
  );
  await pass(3_000);
  await ask('send', { records: keyed(['new']) });
  expect((await run(Promise.all(polls))).flatMap(valuesOf)).toEqual(['new', 'new', 'new']);
});

test('it begins where it is told, and skips deleted records only if asked to', async () => {
  const { ask, refusal, run, admin } = await gatewayWorld();
  await ask('send', {
    records: numbers(5).map((at) => ({ value: bytes(at), timestampMs: 10 + Number(at) })),
  });
  expect(valuesOf(await ask('read', { fromOffset: 3 }))).toEqual(['3', '4']);
  expect(valuesOf(await ask('read', { fromTimestampMs: 14 }))).toEqual(['4']);
  await run(admin.deleteRecords([{ topic: 't', partition: 0, beforeOffset: 3 }]));
  expect(valuesOf(await ask('read'))).toEqual(['3', '4']);
  expect(await refusal('read', { fromOffset: 1 })).toMatch(/^OUT_OF_RANGE.*skip_deleted/);
  for (const node of [1, 2, 3])
    expect(await refusal('read', { fromOffset: 9, node })).toMatch(/^OUT_OF_RANGE/);
  const skipped = await ask('read', { fromOffset: 1, skipDeleted: true });
  expect([valuesOf(skipped), skipped.warnings.join()]).toEqual([
    ['3', '4'],
    expect.stringContaining('were deleted'),
  ]);
  expect(await refusal('read', { cursor: skipped.cursor.slice(0, -2) })).toMatch(
    /^INVALID_ARGUMENT.*damaged/,
  );
});

test('a partition without a leader does not pass for the end', async () => {
  const { refusal, drain, run, admin, cluster } = await gatewayWorld();
  await run(admin.createTopic({ name: 'single', partitionCount: 3, replicationFactor: 1 }));
  const { cursor } = await drain('read', { topic: 'single' });
  await cluster.killNode(3);
  expect(await refusal('read', { topic: 'single', cursor, node: 1 })).toMatch(/^UNAVAILABLE/);
});

test('a revocation stops records that the node has fetched already', async () => {
  const { ask, refusal, user, run, admin, pass } = await gatewayWorld();
  await user('ann', { consumer: 't', group: 'g' });
  await ask('send', { records: keyed(numbers(5)) });
  const [read, consume] = [
    await ask('read', { user: 'ann', limit: 1 }),
    await ask('consume', { user: 'ann', limit: 1 }),
  ];
  await run(admin.revoke([{ user: 'ann', consumer: 't', group: 'g' }]));
  await pass(100);
  for (const [name, { cursor }] of Object.entries({ read, consume }))
    expect(await refusal(name, { user: 'ann', cursor })).toMatch(/^PERMISSION_DENIED: User:ann/);
});

test('an event store has versions, repeats, conflicts and erased keys', async () => {
  const { ask, refusal, run, admin, root } = await gatewayWorld();
  await run(admin.createEventStore('e'));
  const of = { topic: 'e', key: bytes('k') };
  expect(await ask('read', of)).toMatchObject({ records: [], version: -1 });
  const change = { ...of, values: numbers(3).map(bytes), expectedVersion: -1, id: 'a' };
  expect(await ask('append', change)).toEqual({ version: 2, duplicate: false });
  expect(await ask('append', change)).toEqual({ version: 2, duplicate: true });
  expect(await refusal('append', { ...change, id: 'b' })).toMatch(/^ABORTED.*has version 2/);
  expect(await refusal('append', { ...change, id: '' })).toMatch(/^INVALID_ARGUMENT.*no id/);
  expect(await refusal('append', { ...change, expectedVersion: undefined })).toMatch(
    /^INVALID_ARGUMENT.*not set/,
  );
  expect(await refusal('append', { ...change, topic: 't' })).toMatch(/^INVALID_ARGUMENT.*neither/);
  expect(await ask('append', { ...change, expectedVersion: 2 })).toEqual({
    version: 2,
    duplicate: true,
  });
  const part = await ask('read', { ...of, limit: 2 });
  expect([valuesOf(part), part.version]).toEqual([['0', '1'], 1]);
  const rest = await ask('read', { ...of, cursor: part.cursor });
  expect([valuesOf(rest), rest.version]).toEqual([['2'], 2]);
  expect(await refusal('read', { ...of, key: bytes('x'), cursor: part.cursor })).toMatch(
    /another key/,
  );
  await run(root.eventStore('e').erase('k'));
  const erased = await ask('read', { ...of, cursor: rest.cursor });
  expect(erased).toMatchObject({ records: [], erased: true, version: 3 });
  expect((await ask('read', { ...of, cursor: erased.cursor })).erased).toBe(false);
});

test('a key of a table is set, watched and deleted', async () => {
  const { ask, begin, run, admin, pass } = await gatewayWorld();
  await run(admin.createTable('prices'));
  const of = { topic: 'prices', key: bytes('tea') };
  for (const price of [3, 4]) await ask('append', { ...of, values: [bytes(price)] });
  const found = await ask('read', of);
  expect([valuesOf(found), found.version]).toEqual([['4'], 1]);
  expect((await ask('read', { ...of, cursor: found.cursor, waitMs: 20_000 })).records).toEqual([]);
  const watch = begin('read', { ...of, cursor: found.cursor, waitMs: 9_000 });
  await pass(1_000);
  expect((await ask('append', { ...of, delete: true })).version).toBe(-1);
  expect(await run(watch)).toMatchObject({ records: [{ value: undefined }], version: -1 });
  expect((await ask('read', of)).records).toEqual([]);
});

test('a cursor goes on after an undelete, though the reader that the node kept has failed', async () => {
  const { ask, run, admin, pass } = await gatewayWorld();
  await ask('send', { records: keyed(['a']) });
  const { cursor } = await ask('read');
  await run(admin.deleteTopic('t'));
  await run(admin.createTopic({ name: 't' }));
  await pass(2_000);
  await run(admin.deleteTopic('t', { purge: true }));
  await run(admin.undeleteTopic('t'));
  await pass(100);
  await ask('send', { records: keyed(['b']) });
  expect(valuesOf(await ask('read', { cursor }))).toEqual(['b']);
});

test('it can skip from beyond the end of an empty partition', async () => {
  const { ask } = await gatewayWorld();
  expect(await ask('read', { fromOffset: 5, skipDeleted: true })).toMatchObject({
    records: [],
    warnings: [expect.stringContaining('beyond the end')],
  });
});

test('idle polls at one cursor share a reader, also when its caller goes, and all get a record', async () => {
  // That is room for 16 readers.
  const settings = { 'gateway.memory.bytes': `${2 ** 20}` };
  const { ask, begin, run, pass } = await gatewayWorld(2, { nodes: 1, settings });
  const { cursor } = await ask('read');
  const poll = (waitMs: number, signal?: AbortSignal) => begin('read', { cursor, waitMs, signal });
  const gone = new AbortController();
  poll(20_000, gone.signal).catch(() => {});
  await pass(10);
  const idle = numbers(100).map((at) => poll(1_000 + 10 * Number(at)));
  const patient = numbers(5).map(() => poll(20_000));
  await pass(500);
  gone.abort();
  expect(await run(Promise.all(idle))).toMatchObject(Array(100).fill({ records: [], cursor }));
  await ask('send', { records: keyed(['a']) });
  const responses = [];
  for (const response of patient) void response.then((each) => responses.push(valuesOf(each)));
  await pass(1_000);
  expect(responses).toEqual(Array(5).fill(['a']));
});

test('a read behind an open transaction is at the end', async () => {
  const { ask, root, run, pass } = await gatewayWorld();
  const end = Promise.withResolvers<void>();
  const committed = root
    .producer({ transactionalId: 'x' })
    .transaction((tx) => tx.send({ topic: 't', value: 'open' }).then(() => end.promise));
  await pass(2_000);
  const { positions } = await ask('send', { records: keyed(['own']) });
  const { records, cursor } = await ask('read', { fromOffset: positions[0].offset });
  expect(records).toEqual([]);
  end.resolve();
  await run(committed);
  expect(valuesOf(await ask('read', { cursor, waitMs: 5_000 }))).toEqual(['own']);
});

test('the long poll of a user who is deleted meanwhile gets no record', async () => {
  const { ask, begin, user, grant, admin, run, pass, failure } = await gatewayWorld();
  await user('ann');
  // Her own grants would go with her, so the login would not be what stops her.
  await grant('*', { consumer: 't', group: 'g' });
  const poll = failure.bind(null, begin('read', { user: 'ann', waitMs: 20_000 }));
  await pass(500);
  await run(admin.deleteUser('ann'));
  await pass(500);
  await ask('send', { records: keyed(['secret']) });
  expect((await poll()).status.code).toBe(RpcCode.UNAUTHENTICATED);
});

test('a cursor is refused at once if its topic was created again with fewer partitions', async () => {
  const { ask, refusal, run, admin, pass, elapsedMs } = await gatewayWorld(3);
  const { cursor } = await ask('read');
  await run(admin.deleteTopic('t', { purge: true }));
  await run(admin.createTopic({ name: 't', partitionCount: 1 }));
  await pass(100);
  const startMs = elapsedMs();
  expect(await refusal('read', { cursor })).toContain('created again');
  expect(elapsedMs() - startMs).toBeLessThan(1_000);
});

test('reads of a key get their quota, although their callers repeat them at their deadline', async () => {
  const { ask, begin, user, admin, run, pass, env } = await gatewayWorld(1, { nodes: 1 });
  await run(admin.createTable('prices', { partitionCount: 1 }));
  const of = { topic: 'prices', key: bytes('tea') };
  await ask('append', { ...of, values: [Buffer.alloc(10_000)] });
  await user('ann', { consumer: 'prices', group: 'g' });
  await run(admin.setQuota({ user: 'ann' }, { consumerByteRate: 100_000 }));
  let responses = 0;
  let isOver = false;
  const repeat = async () => {
    while (!isOver) {
      const late = new AbortController();
      env.timers.after(2_000, () => late.abort());
      await begin('read', { ...of, user: 'ann', signal: late.signal }).then(
        () => responses++,
        () => {},
      );
    }
  };
  const threads = [];
  for (const _ of numbers(40)) {
    threads.push(repeat());
    await pass(50);
  }
  await pass(8_000);
  const before = responses;
  await pass(5_000);
  expect(responses - before).toBeGreaterThan(35);
  expect(responses - before).toBeLessThan(55);
  isOver = true;
  await run(Promise.all(threads));
});

test('reads whose callers have hung up take none of the memory for writes', async () => {
  const { ask, begin, user, admin, run, pass } = await gatewayWorld(1, { nodes: 1 });
  await run(admin.createTable('prices', { partitionCount: 1 }));
  const of = { topic: 'prices', key: bytes('tea') };
  await ask('append', { ...of, values: [Buffer.alloc(50_000)] });
  await user('ann', { consumer: 'prices', group: 'g' });
  await run(admin.setQuota({ user: 'ann' }, { consumerByteRate: 1_000 }));
  await pass(100);
  const count = vi.fn();
  using _ = vi.spyOn(RunningWrites.prototype, 'abandoned').mockReturnValue(count);
  await ask('read', { ...of, user: 'ann' });
  const gone = new AbortController();
  const late = begin('read', { ...of, user: 'ann', signal: gone.signal }).catch(() => 'gone');
  await pass(1_000);
  gone.abort();
  await pass(100);
  expect([await late, count.mock.calls]).toEqual(['gone', []]);
});

test('a reader is charged for its partitions', async () => {
  const { ask } = await gatewayWorld(20, { nodes: 1 });
  using add = vi.spyOn(Sessions.prototype, 'add');
  await ask('read');
  await ask('read', { partition: 0 });
  const [all, one] = add.mock.results.map(({ value }) => value.partitionBytes);
  expect(all - one).toBeGreaterThan(19 * 250);
});

test('a time in seconds is refused, by Read as by listOffsets', async () => {
  const { refusal, failure, admin } = await gatewayWorld();
  const timestampMs = 1_769_860_800;
  expect(await refusal('read', { fromTimestampMs: timestampMs })).toContain('Unix seconds');
  const listing = admin.listOffsets([{ topic: 't', partition: 0, at: { timestampMs } }]);
  expect((await failure(listing)).message).toContain('Unix seconds');
});
