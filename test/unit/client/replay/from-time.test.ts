import { expect, test } from 'vitest';
import { gatewayWorld } from '../../api/gateway/gateway-world.ts';

const HOUR_MS = 3_600_000;

/** Retention has deleted the record `old`, and the topic has been quiet since. */
async function afterRetention(nodes = 1) {
  const world = await gatewayWorld(1, {
    nodes,
    settings: { 'log.retention.check.interval.ms': '500' },
  });
  const { root, admin, run, pass, cluster } = world;
  await run(admin.alterConfigs([{ name: 't', set: { 'retention.ms': HOUR_MS } }]));
  const send = (value) => run(root.producer().send({ topic: 't', value }));
  const { timestampMs: oldMs } = await send('old');
  cluster.servers.scheduler.skippedMs += 2 * HOUR_MS;
  await pass(20_000);
  await run(admin.alterConfigs([{ name: 't', set: { 'retention.ms': -1 } }]));
  const replay = (timestampMs, more = {}) =>
    Array.fromAsync(
      root.replay('t', { from: { timestampMs }, until: 'end', value: 'string', ...more }),
      ({ value }) => value,
    );
  return { ...world, send, oldMs, replay };
}

test('a start at a time that retention has passed fails in every way', async () => {
  const { root, admin, run, pass, failure, refusal, ask, send, oldMs, replay } =
    await afterRetention();
  await send('new');
  expect(await failure(replay(oldMs))).toMatchObject({ code: 'INCOMPLETE_REPLAY' });
  expect(await run(replay(oldMs, { onIncomplete: 'warn' }))).toEqual(['new']);
  const from = { timestampMs: oldMs };
  const member = root.consumer({ topics: ['t'], group: 'm' });
  void member.run({}, () => {});
  await pass(5_000);
  const target = { topic: 't', partition: 0, ...from };
  for (const call of [
    () => Array.fromAsync(root.consumer({ topics: ['t'], from })),
    () => root.consumer({ topics: ['t'] }).seek(target),
    () => root.replay('t', { from: { offset: 1 } }).seek(target),
    () => member.seek(target),
    () => admin.resetGroupOffsets('g', [{ topic: 't', to: from }]),
    () => admin.createQueue('q', { topics: ['t'], from }),
  ])
    expect((await failure(call())).message).toContain('from that time on are deleted');
  expect(await refusal('read', { fromTimestampMs: oldMs })).toMatch(/^OUT_OF_RANGE.*skip_deleted/);
  expect((await ask('read', { fromTimestampMs: oldMs, skipDeleted: true })).records).toHaveLength(
    1,
  );
});

test('a later time raises no alarm on a quiet topic, also after a restart and at another leader', async () => {
  const { admin, cluster, run, pass, failure, send, oldMs, replay } = await afterRetention(3);
  expect(await run(replay(oldMs + 1))).toEqual([]);
  await send('new');
  for (const node of [1, 2, 3]) {
    await cluster.killNode(node).then(() => cluster.startNode(node));
    await pass(10_000);
    await run(admin.describeTopic('t'));
    expect(await run(replay(oldMs + 1))).toEqual(['new']);
    expect(await failure(replay(oldMs))).toMatchObject({ code: 'INCOMPLETE_REPLAY' });
  }
});

test('records that were deleted from within a segment count with their own times', async () => {
  const { admin, run, pass, failure, send, replay } = await afterRetention();
  const deleted = await send('deleted');
  await pass(1_000);
  const { offset: beforeOffset } = await send('kept');
  await run(admin.deleteRecords([{ topic: 't', partition: 0, beforeOffset }]));
  expect(await failure(replay(deleted.timestampMs))).toMatchObject({ code: 'INCOMPLETE_REPLAY' });
  expect(await run(replay(deleted.timestampMs + 1))).toEqual(['kept']);
});
