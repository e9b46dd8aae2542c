import { expect, test } from 'vitest';
import { atLevel } from '../../../support/older-level.ts';
import { groupWorld, T0, valuesOf } from './group-world.ts';

/** The group has read one of three records of `t-0`. */
async function behind(partitionCount = 1, nodes = 1) {
  const settings = { 'log.retention.check.interval.ms': '1000' };
  const world = await groupWorld(partitionCount, { nodes, settings });
  const { admin, send, run, pass } = world;
  const reset = (offset) => run(admin.resetGroupOffsets('g', [{ ...T0, to: { offset } }]));
  const retain = (ms) =>
    run(admin.alterConfigs([{ name: 't', set: { 'retention.ms': `${ms}` } }], { force: true }));
  await send([0, 1, 2]);
  await reset(1);
  return {
    ...world,
    reset,
    /** Retention deletes all records. */
    async expire() {
      await retain(1_000);
      await pass(45_000);
      await retain(-1);
    },
    async read(options = {}) {
      await send(['"new"']);
      const values = valuesOf(world.join(options));
      await pass(3_000);
      return values;
    },
    stop: () => world.failure(Array.fromAsync(world.join())),
  };
}

test('a group that retention has passed fails, and names only the passed partitions', async () => {
  const { admin, send, expire, stop, run, offsets } = await behind(3);
  await send([0, 1, 2, 3], (value) => ({ partition: 1 + (value % 2) }));
  const places = [2, 0].map((offset, at) => ({ topic: 't', partition: 1 + at, to: { offset } }));
  await run(admin.resetGroupOffsets('g', places));
  await expire();
  const { code, message } = await stop();
  expect(code).toBe('OFFSET_OUT_OF_RANGE');
  expect(message).toMatch(/"varve group reset g --topic t:(0,2|2,0) --to earliest"/);
  expect(await offsets()).toEqual([1, 2, 0]);
});

test('so does a group whose records were in a partition that was added while it was away', async () => {
  const { cluster, reset, send, expire, stop } = await behind();
  await reset(3);
  await cluster.growTopic('t', 2);
  await send([3, 4], () => ({ partition: 1 }));
  await expire();
  for (const _ of ['first start', 'restart'])
    expect((await stop()).message).toMatch(/offsets 0 to 1 of t-1 .* --topic t:1 --to earliest/);
});

test('so does a group with a pattern, for a topic that was created while it was away', async () => {
  const { cluster, client, admin, run, reset, pass, failure, join } = await behind();
  await reset(3);
  await pass(1_000);
  await cluster.addTopic('t2');
  await run(client.producer().send({ topic: 't2', value: '1' }));
  await run(admin.alterConfigs([{ name: 't2', set: { 'retention.ms': '1000' } }], { force: true }));
  await pass(45_000);
  const { message } = await failure(Array.fromAsync(join({ topics: /^t/ })));
  expect(message).toContain('--topic t2:0 --to earliest');
});

test.each(['group', 'queue'])('a %s may add a young topic that has lost records', async (kind) => {
  const { cluster, client, admin, run, reset, pass, join } = await behind();
  await reset(3);
  await pass(1_000);
  await cluster.addTopic('t2');
  const producer = client.producer();
  await run(producer.send({ topic: 't2', value: '1' }));
  await run(admin.alterConfigs([{ name: 't2', set: { 'retention.ms': '1000' } }], { force: true }));
  await pass(45_000);
  await run(admin.alterConfigs([{ name: 't2', set: { 'retention.ms': '-1' } }]));
  await run(producer.send({ topic: 't2', value: '2' }));
  const topics = ['t', 't2'];
  if (kind === 'queue') await run(admin.createQueue('g', { topics }));
  const offsets: number[] = [];
  const reader = kind === 'queue' ? client.queue('g') : join({ topics });
  void reader.run(({ offset }) => void offsets.push(offset));
  await pass(5_000);
  expect(offsets).toEqual([1]);
});

test('a commit in another topic does not hide an added partition', async () => {
  const { cluster, admin, run, reset, send, pass, expire, stop } = await behind();
  await reset(3);
  await cluster.growTopic('t', 2);
  await cluster.addTopic('other');
  await pass(1_000);
  await run(admin.resetGroupOffsets('g', [{ topic: 'other', partition: 0, to: { offset: 0 } }]));
  await send([3, 4], () => ({ partition: 1 }));
  await expire();
  expect((await stop()).message).toContain('--topic t:1 --to earliest');
});

test('a queue does not take over a group that was passed in an added partition', async () => {
  const { cluster, admin, reset, send, expire, failure } = await behind();
  await reset(3);
  await cluster.growTopic('t', 2);
  await send([3, 4], () => ({ partition: 1 }));
  await expire();
  const { message } = await failure(admin.createQueue('g', { topics: ['t'] }));
  expect(message).toContain('--topic t:1 --to earliest');
});

test('a group begins at what is left in a partition that is older than its offsets', async () => {
  const { reset, send, expire, read, warnings } = await behind(2);
  await send([3, 4], () => ({ partition: 1 }));
  await expire();
  await reset(3);
  expect([await read(), warnings()]).toEqual([['new'], []]);
});

test('the members of a new group begin at what retention has left', async () => {
  const { send, expire, join, pass, warnings } = await behind(3);
  await send([3, 4], (value) => ({ partition: value - 2 }));
  await expire();
  await send([0, 1, 2], (partition) => ({ partition }));
  const reads = [];
  for (const delayMs of [0, 1, 3]) {
    await pass(delayMs);
    reads.push(valuesOf(join({ group: 'new' })));
  }
  await pass(5_000);
  expect([reads.flat().sort(), warnings()]).toEqual([[0, 1, 2], []]);
});

test('a pipeline that retention has passed fails, too', async () => {
  const { client, expire, failure } = await behind();
  await expire();
  const running = client.startPipeline({ group: 'g', topics: ['t'] }, () => {});
  expect((await failure(running.done)).code).toBe('OFFSET_OUT_OF_RANGE');
});

test('a group that may lose records goes on with a warning', async () => {
  const { expire, read, warnings } = await behind();
  await expire();
  expect(await read({ onOutOfRange: 'earliest' })).toEqual(['new']);
  expect(warnings()).toEqual([expect.stringContaining('deleted before they were read')]);
});

test('and so does any group at level 8', async () => {
  const { expire, read } = await atLevel(8, behind);
  await expire();
  expect(await read()).toEqual(['new']);
});

test('deletions on purpose stop no group, also on a new replica after a restart', async () => {
  const { cluster, read, pass, warnings } = await behind(1, 2);
  for (const before of [2, 3]) await cluster.deleteRecords('t', 0, before);
  await cluster.move('t', 0, 1, 2);
  await cluster.move('t', 0, 2);
  await cluster.killNode(2);
  await cluster.startNode(2);
  await pass(10_000);
  expect([await read(), warnings()]).toEqual([['new'], []]);
});

test.each(['before', 'after'])('a deletion does not hide retention %s it', async (when) => {
  const { cluster, send, expire, stop } = await behind();
  if (when === 'after') await cluster.deleteRecords('t', 0, 2);
  await expire();
  await send([3, 4]);
  if (when === 'before') await cluster.deleteRecords('t', 0, 4);
  expect((await stop()).code).toBe('OFFSET_OUT_OF_RANGE');
});

test.each([3, 4])('a marker at offset 4 is no loss, unlike a record: group at %i', async (at) => {
  const { client, reset, expire, read, stop, run, pass } = await behind();
  const producer = client.producer({ transactionalId: 'x' });
  await run(producer.transaction((tx) => tx.send({ ...T0, value: '3' })));
  await pass(1_000);
  await reset(at);
  await expire();
  if (at === 4) expect(await read()).toEqual(['new']);
  else expect((await stop()).message).toContain('offsets 3 to 3 of t-0');
});
