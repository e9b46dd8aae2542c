import { expect, test, vi } from 'vitest';
import { ItemStream } from '../../../../src/api/grpc/item-stream.ts';
import { partitionForKey } from '../../../../src/base/codec/murmur2.ts';
import { hostOf } from '../../../support/server-cluster.ts';
import { bytes, gatewayWorld, numbers } from './gateway-world.ts';

const once = (id: string, key = 'k') => ({
  key: bytes(key),
  value: bytes(id),
  deduplicationId: id,
});

async function open(partitionCount = 1) {
  const world = await gatewayWorld(partitionCount);
  await world.run(
    world.admin.alterConfigs([{ name: 't', set: { 'deduplication.window.ms': '1h' } }]),
  );
  await world.pass(200);
  return world;
}

test('requests through different nodes store each record once, in the order of its key', async () => {
  const { begin, ask, run, drain, cluster } = await open(3);
  const records = numbers(30).map((id) => once(id, `${Number(id) % 3}`));
  const racing = await run(Promise.all([1, 2, 3].map((node) => begin('send', { records, node }))));
  expect(
    racing.flatMap(({ positions }) => positions).filter(({ duplicate }) => duplicate === false),
  ).toHaveLength(30);
  await cluster.killNode(3);
  expect((await ask('send', { records, node: 1 })).positions).toEqual(
    racing[0].positions.map((each) => ({ ...each, duplicate: true })),
  );
  const byKey = (values: string[]) => Object.groupBy(values, (id) => Number(id) % 3);
  expect(byKey((await drain('read', { node: 1 })).values)).toEqual(byKey(numbers(30)));
});

test('a repeat is no duplicate of a record that dies uncommitted with its leader', async () => {
  const { begin, ask, run, pass, admin, drain, cluster } = await open(3);
  // Node 1 is the only voter.
  const [leaderId, ...others] = [3, 1, 2];
  const { partitions } = await run(admin.describeTopic('t'));
  const partition = partitions.findIndex((each) => each.leaderId === leaderId);
  const key = numbers(20).find((each) => partitionForKey(bytes(each), 3) === partition);
  await ask('send', { records: [once('first', key)], node: leaderId });
  for (const id of others) cluster.servers.wires.cut(hostOf(leaderId), hostOf(id));
  const confirmed = [];
  for (const _ of ['original', 'repeat']) {
    begin('send', { records: [once('a', key)], node: leaderId }).then(
      (response) => confirmed.push(response),
      () => {},
    );
    await pass(200);
  }
  const { logs } = cluster.servers.node(leaderId).server.broker.services;
  expect(logs.log({ topic: 't', partition }).logEndOffset).toBe(2);
  await cluster.killNode(leaderId);
  await pass(10_000);
  expect(confirmed).toEqual([]);
  const [node] = others;
  expect((await ask('send', { records: [once('a', key)], node })).positions).toMatchObject([
    { duplicate: false },
  ]);
  expect((await drain('read', { node })).values).toEqual(['first', 'a']);
});

test('the records of one key share their round trips, and keep their order', async () => {
  const { ask, drain } = await open();
  using rounds = vi.spyOn(ItemStream.prototype, 'onMessage');
  const ids = numbers(500);
  await ask('send', { records: ids.map((each) => once(each)) });
  expect(rounds.mock.calls.length).toBeLessThan(5);
  expect((await drain('read')).values).toEqual(ids);
});

test('a wrong request stores nothing, and a key stops at a refused record', async () => {
  const { ask, refusal, drain } = await open();
  for (const [fields, message] of [
    [{ deduplicationId: undefined }, 'or to none'],
    [{ deduplicationId: '' }, '1 to 256 bytes'],
    [{ key: undefined }, 'needs a key'],
    [{ delayMs: 1 }, 'a delayed record'],
    [{ partition: 0 }, 'leave partition out'],
    [{ timestampMs: 1 }, 'leave timestamp_ms out'],
  ])
    expect(await refusal('send', { records: [once('a'), { ...once('b'), ...fields }] })).toMatch(
      new RegExp(`^INVALID_ARGUMENT.*${message}`),
    );
  const { nextId: id } = await ask('send');
  expect(await refusal('send', { id, records: [once('a')] })).toContain('leave its id out');
  const large = { ...once('large'), value: Buffer.alloc(1_100_000) };
  expect(await refusal('send', { records: [large, once('b')] })).toContain('send smaller');
  expect((await drain('read')).values).toEqual([]);
});
