import { describe, expect, test, vi } from 'vitest';
import { hashOf, memberCursor } from '../../../../src/api/gateway/tokens.ts';
import { WorkStream } from '../../../../src/client/queue/work-stream.ts';
import { hostOf } from '../../../support/server-cluster.ts';
import { gatewayWorld, keyed, numbers, valuesOf } from './gateway-world.ts';

async function filled(count: number, partitions = 1, options = {}) {
  const world = await gatewayWorld(partitions, options);
  await world.run(world.admin.createQueue('q', { topics: ['t'] }));
  await world.ask('send', { records: keyed(numbers(count)) });
  return world;
}

describe.each(['consume', 'take'])('%s', (name) => {
  test('a cursor finishes its records, and the one before gets them again', async () => {
    const { ask, refusal, drain } = await filled(8);
    const first = await ask(name, { limit: 2 });
    const next = { limit: 2, cursor: first.cursor };
    const second = await ask(name, next);
    expect([first, second].flatMap(valuesOf)).toEqual(numbers(4));
    expect(await ask(name, next)).toEqual(second);
    await ask(name, { limit: 2, cursor: second.cursor });
    expect(await refusal(name, next)).toMatch(/^FAILED_PRECONDITION: a later cursor/);
    for (const _ of numbers(2)) await ask(name, { cursor: second.cursor, leave: true });
    expect((await drain(name)).values.sort()).toEqual(numbers(4, 4));
  });

  test('a repeat that waits beside its first attempt gets the same records', async () => {
    const { ask, begin, run, pass } = await filled(0);
    const { cursor } = await ask(name, { waitMs: 1 });
    const polls = numbers(2).map(() => begin(name, { cursor, limit: 1 }));
    await pass(1_000);
    await ask('send', { records: keyed(numbers(2)) });
    expect((await run(Promise.all(polls))).flatMap(valuesOf)).toEqual(['0', '0']);
  });

  test('a lease can be extended; after its end the records go to others', async () => {
    const { ask, refusal, drain, pass } = await filled(1);
    const { cursor } = await ask(name, { leaseMs: 3_000 });
    const other = await ask(name, { waitMs: 1 });
    for (const _ of numbers(20)) {
      await ask(name, { cursor, extend: true });
      expect(valuesOf(await ask(name, { cursor: other.cursor, waitMs: 2_000 }))).toEqual([]);
    }
    await pass(3_000);
    for (const field of ['extend', 'leave'])
      expect(await refusal(name, { cursor, [field]: true })).toMatch(/^FAILED_PRECONDITION.*lease/);
    expect((await drain(name, { cursor: other.cursor })).values).toEqual(['0']);
  });

  test('a caller whose answers outlast its lease is warned, and still gets through', async () => {
    const { ask, pass } = await filled(12);
    const warnings = [];
    let response = await ask(name, { limit: 10, leaseMs: 2_000 });
    for (let calls = 0; valuesOf(response).length > 0; calls++) {
      expect(calls).toBeLessThan(20);
      await pass(400 * valuesOf(response).length);
      response = await ask(name, { limit: 10, leaseMs: 2_000, cursor: response.cursor });
      warnings.push(...response.warnings);
    }
    expect(warnings).toEqual([expect.stringContaining('raise lease_ms')]);
  });

  test('after its node is killed, a caller goes on at its unfinished records', async () => {
    const { ask, drain, cluster, pass } = await filled(6);
    const first = await ask(name, { limit: 2, node: 3 });
    const { cursor } = await ask(name, { limit: 2, cursor: first.cursor });
    await pass(1_000);
    await cluster.killNode(3);
    expect((await drain(name, { cursor, node: 1, waitMs: 20_000 })).values.sort()).toEqual(
      // The cursor of a worker finishes its jobs at any node.
      name === 'take' ? numbers(2, 4) : numbers(4, 2),
    );
  });

  test('a node that stops lets the caller finish, so nothing comes twice', async () => {
    const { ask, cluster, run, pass } = await filled(6);
    const { cursor } = await ask(name, { limit: 2, node: 3 });
    const stopped = cluster.servers.node(3).server.close();
    await pass(1_000);
    const last = await ask(name, { cursor, node: 1 });
    await run(stopped);
    const next = await ask(name, { cursor: last.cursor, limit: 9, node: 1 });
    expect([valuesOf(next).sort(), next.warnings]).toEqual([numbers(4, 2), []]);
  });

  test('a repeat finds the successor that its first attempt has begun', async () => {
    const { ask, pass } = await filled(1);
    const { cursor } = await ask(name, { leaseMs: 1_000 });
    await pass(2_000);
    const request = { cursor, leaseMs: 60_000 };
    const lost = await ask(name, request);
    expect(valuesOf(lost)).toEqual(['0']);
    expect(await ask(name, request)).toMatchObject({ ...lost, warnings: expect.anything() });
  });

  test('a node that stops serves readers, and tells of the leases that it ends', async () => {
    const { ask, refusal, cluster, run, pass } = await filled(1);
    const { cursor } = await ask(name, { node: 3 });
    const { server, log } = cluster.servers.node(3);
    const stopped = server.close();
    await pass(1_000);
    expect(valuesOf(await ask('read', { node: 3 }))).toEqual(['0']);
    expect(await refusal(name, { node: 3 })).toMatch(/^UNAVAILABLE/);
    const during = await ask(name, { cursor, extend: true });
    await run(stopped);
    const after = await ask(name, { cursor, node: 1 });
    // The lease of a job outlasts its node.
    expect([
      during.warnings.join().includes('is stopping'),
      JSON.stringify(log).includes('not finished its records within gateway.drain.ms'),
      after.warnings.join().includes('a node has stopped'),
    ]).toEqual(Array(3).fill(name === 'consume'));
  });

  test('records come again right after a pause only if the caller was told it has lost them', async () => {
    const { ask, refusal, drain, cluster, pass } = await filled(1);
    const { cursor } = await ask(name, { node: 3, leaseMs: 600_000 });
    cluster.servers.node(3).machine.pause();
    await pass(4_000);
    const extend = { node: 1, cursor, extend: true };
    if (name === 'take') await ask(name, extend);
    else expect(await refusal(name, extend)).toMatch(/come again/);
    cluster.servers.node(3).machine.resume();
    expect((await drain(name, { node: 1 })).values).toEqual(name === 'take' ? [] : ['0']);
  });

  test('a successor keeps the length of the lease', async () => {
    const { ask, cluster, pass } = await filled(1);
    const first = await ask(name, { leaseMs: 100_000, node: 3 });
    await cluster.killNode(3);
    const { cursor } = await ask(name, { cursor: first.cursor, node: 1 });
    await pass(70_000);
    expect(await ask(name, { cursor, extend: true, node: 1 })).toMatchObject({ cursor });
  });

  test("another user's cursor is refused, also a forged one, and finishes nothing", async () => {
    const { ask, refusal, drain, user, pass } = await filled(1);
    await user('ann', { consumer: 't', group: 'g' }, { consumer: 't', group: 'q' });
    const { cursor } = await ask(name, { leaseMs: 2_000 });
    for (const given of [
      cursor,
      memberCursor.write({ ...memberCursor.read(cursor), user: hashOf('User:ann') }),
    ])
      expect(await refusal(name, { cursor: given, user: 'ann' })).toMatch(
        /^PERMISSION_DENIED.*another user/,
      );
    expect(await refusal(name, { cursor, group: 'h', queue: 'r' })).toMatch(
      /^INVALID_ARGUMENT.*another group/,
    );
    await pass(2_000);
    expect((await drain(name, { user: 'ann' })).values).toEqual(['0']);
  });

  test('callers that vanish fill only the memory for them, and keep no other user out', async () => {
    const { ask, refusal, user, pass } = await filled(0, 1, {
      nodes: 1,
      settings: { 'gateway.memory.bytes': `${2 ** 20}` },
    });
    await user('ann', { consumer: 't', group: 'g' }, { consumer: 't', group: 'q' });
    const request = { waitMs: 1, leaseMs: 10_000 };
    const { cursor } = await ask(name, request);
    for (const _ of numbers(15)) await ask(name, request);
    expect(await refusal(name, request)).toMatch(/^UNAVAILABLE.*gateway.memory.bytes/);
    await ask(name, { ...request, user: 'ann' });
    expect(await refusal(name, { ...request, cursor })).toMatch(/^UNAVAILABLE/);
    await pass(10_000);
    for (const _ of numbers(16)) await ask(name, request);
  });

  test('a name that does not exist is an error', async () => {
    const { refusal } = await filled(0);
    expect(await refusal(name, { topics: ['none'], queue: 'none' })).toMatch(
      /^NOT_FOUND.*none.* does not exist/,
    );
  });
});

test("a member shares its group with the client's, and hands over without a repeat", async () => {
  const { ask, drain, root, pass } = await filled(100, 4);
  const first = await ask('consume', { limit: 30 });
  const others = [];
  void root
    .consumer({ group: 'g', topics: ['t'], value: 'string' })
    .run(({ value }) => others.push(value));
  await pass(3_000);
  const { values } = await drain('consume', { cursor: first.cursor });
  expect(others).not.toEqual([]);
  expect([...valuesOf(first), ...values, ...others].sort()).toEqual(numbers(100).sort());
});

test('a member whose caller hangs up while it waits does not keep its partitions for its lease', async () => {
  const { ask, begin, drain, pass } = await filled(0);
  const { cursor } = await drain('consume');
  const ended = new AbortController();
  begin('consume', { cursor, signal: ended.signal }).catch(() => {});
  await pass(500);
  ended.abort();
  await pass(100);
  await ask('send', { records: keyed(['a']) });
  expect(valuesOf(await ask('consume'))).toEqual(['a']);
});

test('a lost first answer keeps no partitions for a lease, and a slow caller still begins', async () => {
  const { ask, begin, run, pass } = await filled(1);
  await run(begin('consume', {}));
  const { cursor, records } = await run(begin('consume', {}));
  await pass(3_000);
  expect([records, valuesOf(await ask('consume', { cursor }))]).toEqual([[], ['0']]);
});

test('failed jobs return or become dead letters, and an expired lease counts as an attempt', async () => {
  const { ask, refusal, drain, pass } = await filled(3);
  const { jobs, cursor } = await ask('take', { limit: 3 });
  expect(await refusal('take', { cursor, failed: [{ jobId: 99 }] })).toMatch(
    /^INVALID_ARGUMENT.*99/,
  );
  const failed = [
    { jobId: jobs[0].jobId, delayMs: 10 },
    { jobId: jobs[1].jobId, reject: true },
  ];
  expect((await ask('take', { cursor, failed, leaseMs: 1_000 })).jobs).toMatchObject([
    { offset: 0, attempt: 2 },
  ]);
  await pass(1_000);
  expect((await ask('take', { limit: 3 })).jobs).toMatchObject([{ offset: 0, attempt: 3 }]);
  expect((await drain('read', { topic: 'q.dead-letters' })).values).toEqual(['1']);
});

test('a dead letter keeps both ends of the stack trace that its caller reports', async () => {
  const { ask, pass, run, admin } = await filled(1);
  const { jobs, cursor } = await ask('take');
  const stack = `Traceback${'.'.repeat(100_000)}KeyError`;
  await ask('take', {
    cursor,
    failed: [{ jobId: jobs[0].jobId, reject: true, stack }],
    leave: true,
  });
  await pass(500);
  const { letters } = await run(admin.listDeadLetters('q'));
  expect(letters[0].stack).toMatch(/^Traceback\.{1,2048}\n…\n\.{1,2048}KeyError$/);
});

test('a busy worker holds no jobs beside those that its caller has', async () => {
  const { ask, drain } = await filled(1);
  await ask('take', { limit: 10 });
  await ask('send', { records: keyed(numbers(5, 1)) });
  expect((await drain('take')).values.sort()).toEqual(numbers(5, 1));
});

test.each(['read', 'consume', 'take'])(
  'an idle %s follows a partition whose leader hangs',
  async (name) => {
    const { ask, begin, run, pass, cluster, admin } = await filled(0, 3);
    let cursor = '';
    for (const _ of numbers(2)) ({ cursor } = await ask(name, { cursor, node: 1, waitMs: 3_000 }));
    const { partition } = (await run(admin.describeTopic('t'))).partitions.find(
      ({ leaderId }) => leaderId === 3,
    );
    const poll = begin(name, { cursor, node: 1, waitMs: 8_000 });
    for (const other of [1, 2]) cluster.servers.wires.cut(hostOf(3), hostOf(other));
    await pass(3_000);
    await ask('send', { records: [{ ...keyed(['a'])[0], partition }], node: 2 });
    expect(valuesOf(await run(poll))).toEqual(['a']);
  },
);

test('a caller gets jobs although its wait_ms is shorter than the way to their leader', async () => {
  const { ask, pass, env } = await filled(3);
  const { onMessage } = WorkStream.prototype;
  using _ = vi.spyOn(WorkStream.prototype, 'onMessage').mockImplementation(function (sent) {
    env.timers.after(5, () => onMessage.call(this, sent));
  });
  let cursor = '';
  for (const value of numbers(3)) {
    const response = await ask('take', { cursor, waitMs: 1 });
    expect(valuesOf(response)).toEqual([value]);
    ({ cursor } = response);
    await pass(1_000);
  }
});

test('a job whose leader has died at once is neither extended nor given again', async () => {
  const { ask, refusal, drain, run, admin, cluster, pass } = await filled(0, 3);
  const { partition } = (await run(admin.describeTopic('t'))).partitions.find(
    ({ leaderId }) => leaderId === 3,
  );
  const before = { cursor: (await ask('take', { node: 1, waitMs: 1 })).cursor, node: 1 };
  await ask('send', { records: [{ ...keyed(['a'])[0], partition }] });
  const { cursor } = await ask('take', before);
  await cluster.killNode(3);
  await pass(3_000);
  expect((await drain('take', { node: 2 })).values).toEqual(['a']);
  expect(await refusal('take', { cursor, extend: true, node: 1 })).toMatch(
    /^FAILED_PRECONDITION.*gone to others/,
  );
  expect(await refusal('take', before)).toMatch(/^UNAVAILABLE/);
  expect((await ask('take', before)).jobs).toEqual([]);
});

test('the first answer comes after a new group is placed, and a deleted topic is told', async () => {
  const { ask, drain, run, admin } = await filled(1);
  await ask('consume', { ...(await ask('consume', { fromLatest: true, waitMs: 1 })), leave: true });
  await ask('send', { records: keyed(['new']) });
  const { values, cursor } = await drain('consume', { fromLatest: true });
  expect(values).toEqual(['new']);
  await run(admin.deleteTopic('t'));
  expect((await ask('consume', { cursor })).warnings.join()).toContain('deleted topics: t');
});

test('a stop ends although a member that leaves reaches no coordinator', async () => {
  const { ask, begin, run, pass, cluster, elapsedMs } = await filled(1);
  const { cursor } = await ask('consume', { node: 3 });
  for (const other of [1, 2]) cluster.servers.wires.cut(hostOf(3), hostOf(other));
  const left = begin('consume', { cursor, leave: true, node: 3 }).catch(() => 'refused');
  await pass(100);
  const startMs = elapsedMs();
  await run(cluster.servers.node(3).server.close());
  expect(await run(left)).toBe('refused');
  expect(elapsedMs() - startMs).toBeLessThan(30_000);
});

test.each([
  ['is killed', ({ cluster }) => cluster.killNode(3)],
  ['hangs', ({ cluster }) => cluster.servers.node(3).machine.pause()],
])('a caller finishes its job at the next leader, when the first %s', async (_, happen) => {
  const world = await filled(0, 3);
  const { ask, drain, run, admin, pass } = world;
  const { partitions } = await run(admin.describeTopic('t'));
  const { partition } = partitions.find(({ leaderId }) => leaderId === 3);
  await ask('send', { records: [{ ...keyed(['a'])[0], partition }] });
  const { cursor } = await ask('take', { node: 1 });
  await pass(200);
  await happen(world);
  await ask('take', { node: 1, cursor, leave: true });
  expect((await drain('take', { node: 2, waitMs: 8_000 })).values).toEqual([]);
});

test('a job that a revoked worker has given back does not count as finished', async () => {
  const { ask, refusal, user, run, admin, pass, cluster } = await filled(0, 3);
  await user('ann', { consumer: 't', group: 'q' });
  const { partitions } = await run(admin.describeTopic('t'));
  const { partition } = partitions.find(({ leaderId }) => leaderId === 3);
  await ask('send', { records: [{ ...keyed(['a'])[0], partition }] });
  const { cursor } = await ask('take', { user: 'ann', node: 2 });
  cluster.servers.wires.cut(hostOf(1), hostOf(3));
  const revoked = admin.deleteAcls({ principal: 'User:ann', resource: 'topic' });
  await pass(300);
  cluster.servers.wires.mend();
  await run(revoked);
  await pass(1_000);
  expect(await refusal('take', { user: 'ann', node: 2, cursor, leave: true })).toMatch(
    /come again/,
  );
});

describe('the jobs of a node that has stopped', () => {
  async function stopped(count: number) {
    const world = await filled(count);
    const taken = await world.ask('take', { node: 3, limit: count, leaseMs: 60_000 });
    await world.run(world.cluster.servers.node(3).server.close());
    return { ...world, ...taken };
  }

  test('get their outcomes at any node, also beside calls that extend', async () => {
    const { begin, run, refusal, drain, jobs, cursor } = await stopped(4);
    expect(await refusal('take', { node: 1, cursor, failed: [{ jobId: 99 }] })).toMatch(
      /job_id 99/,
    );
    const failed = [
      { jobId: jobs[1].jobId, reject: true },
      { jobId: jobs[2].jobId, delayMs: 10, postpone: true },
    ];
    for (const _ of numbers(3)) begin('take', { node: 1, cursor, extend: true }).catch(() => {});
    await run(begin('take', { node: 1, cursor, failed, leave: true }));
    expect((await drain('take', { node: 2 })).values).toEqual(['2']);
    expect((await drain('read', { node: 2, topic: 'q.dead-letters' })).values).toEqual(['1']);
  });

  test('go to others after the lease, and then their cursor finishes nothing', async () => {
    const { ask, refusal, pass, cursor, run, admin } = await stopped(1);
    await pass(50_000);
    expect((await ask('take', { node: 1, waitMs: 1 })).jobs).toEqual([]);
    expect((await ask('take', { node: 1, waitMs: 6_000 })).jobs).toMatchObject([{ attempt: 2 }]);
    for (const field of ['extend', 'leave'])
      expect(await refusal('take', { node: 2, cursor, [field]: true })).toMatch(/come again/);
    expect(await run(admin.describeQueue('q'))).toMatchObject({ running: 1 });
  });

  test('stay reserved if a cursor has no locks, or damaged ones', async () => {
    const { ask, refusal, cursor } = await stopped(1);
    const withLocks = (locks) => ({
      node: 1,
      cursor: memberCursor.write(memberCursor.read(cursor), locks),
    });
    for (const locks of [[], [1, 2, 3, 4]])
      expect(await ask('take', withLocks(locks))).toMatchObject({
        jobs: [],
        warnings: { length: 1 },
      });
    for (const locks of [[1, 2], [1, 2, 2 ** 31, 4], Array(3_004).fill(1)])
      expect(await refusal('take', withLocks(locks))).toMatch(/^INVALID_ARGUMENT.*damaged/);
  });

  test('include redriven ones', async () => {
    const { ask, run, admin, cluster, pass } = await filled(1);
    const { jobs, cursor: first } = await ask('take');
    await ask('take', {
      cursor: first,
      failed: [{ jobId: jobs[0].jobId, reject: true }],
      leave: true,
    });
    await pass(1_000);
    await run(admin.redrive('q'));
    const taken = await ask('take', { node: 3 });
    expect(valuesOf(taken)).toEqual(['0']);
    await run(cluster.servers.node(3).server.close());
    await ask('take', { node: 1, cursor: taken.cursor, leave: true });
    expect(await run(admin.describeQueue('q'))).toMatchObject({ running: 0, waiting: 0 });
  });
});

test('`Consume` fails when retention has passed its group, unless it may skip', async () => {
  const settings = { 'log.retention.check.interval.ms': '1000' };
  const { ask, drain, run, pass, admin } = await gatewayWorld(1, { settings });
  await ask('send', { records: keyed(numbers(3)) });
  await run(admin.resetGroupOffsets('g', [{ topic: 't', to: { offset: 1 } }]));
  await run(admin.alterConfigs([{ name: 't', set: { 'retention.ms': '10000' } }], { force: true }));
  await pass(60_000);
  await ask('send', { records: keyed(['new']) });
  await expect(drain('consume')).rejects.toThrow('varve group reset g --topic t:0');
  expect((await drain('consume', { skipDeleted: true })).values).toEqual(['new']);
});
