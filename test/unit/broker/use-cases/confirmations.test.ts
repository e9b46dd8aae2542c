import { expect, test } from 'vitest';
import { atLevel } from '../../../support/older-level.ts';
import { queueWorld } from '../../../support/queue-world.ts';

const FORCE = { force: true };
const refusal = (text: string) => ({
  code: 'POLICY_VIOLATION',
  message: expect.stringMatching(new RegExp(`${text}.*force: true`)),
});

/** The error of adding a partition, if there is one. */
const grow = ({ run, admin }, name: string, totalCount: number, options = {}) =>
  run(
    admin.createPartitions([{ name, totalCount }], options).then(
      () => undefined,
      (error) => error,
    ),
  );

test('a queue is not deleted with the only copies of redriven jobs, unless that is confirmed', async () => {
  const { send, work, pass, run, failure, admin } = await queueWorld({}, { nodes: 3 });
  await send([1, 2]);
  const { queue } = work((job) => job.reject('no'));
  await pass(1_000);
  await run(queue.close());
  await run(admin.redrive('q'));
  expect(await failure(admin.deleteQueue('q'))).toMatchObject(refusal('2 are redriven'));
  await run(admin.deleteQueue('q', FORCE));
  await run(admin.createQueue('idle', { topics: ['t'], from: 'latest' }));
  await run(admin.deleteQueue('idle'));
  expect(await run(admin.listQueues())).toEqual([]);
});

test('keys do not move away from unfinished jobs in key order', async () => {
  const world = await queueWorld({ order: 'key' }, { nodes: 3 });
  await world.send([1], { key: 'a' });
  expect(await grow(world, 't', 2)).toMatchObject(refusal('queue q .* 1 unfinished job'));
  expect(await grow(world, 't', 2, FORCE)).toBeUndefined();
  world.work();
  await world.pass(2_000);
  expect(await grow(world, 't', 3)).toBeUndefined();
});

test('keys do not move away from their values in a compacted topic', async () => {
  const world = await queueWorld();
  await world.run(world.admin.createTopic({ name: 'c', configs: { 'cleanup.policy': 'compact' } }));
  expect(await grow(world, 'c', 4)).toBeUndefined();
  await world.send([1], { topic: 'c', key: 'a' });
  expect(await grow(world, 'c', 5)).toMatchObject(refusal('outlast compaction'));
  expect(await grow(world, 'c', 5, FORCE)).toBeUndefined();
});

test.each(['createEventStore', 'createTable'])(
  '%s does not replace a history that can be undeleted',
  async (create) => {
    const { run, failure, admin } = await queueWorld();
    await run(admin[create]('s'));
    await run(admin.deleteTopic('s'));
    expect(await failure(admin[create]('s'))).toMatchObject(refusal('topic undelete s'));
    await run(admin.undeleteTopic('s'));
    await run(admin.deleteTopic('s', { purge: true }));
    await run(admin[create]('s'));
    await run(admin.deleteTopic('s'));
    await run(admin[create]('s', FORCE));
  },
);

test('a service starts although the snapshots of its store were deleted', async () => {
  const { run, admin } = await queueWorld();
  await run(admin.createEventStore('s', { snapshots: true }));
  await run(admin.deleteTopic('s.snapshots'));
  await run(admin.createEventStore('s', { snapshots: true }));
  expect((await run(admin.describeTopic('s.snapshots'))).keyIndex).toBe('table');
});

test('until the upgrade nothing needs a confirmation, which older clients cannot give', async () => {
  const world = await atLevel(8, () => queueWorld({ order: 'key' }));
  await world.send([1], { key: 'a' });
  expect(await grow(world, 't', 2)).toBeUndefined();
  await world.run(world.admin.deleteQueue('q'));
});

test.each([
  ['__consumer_offsets', 'the offsets of all consumer groups'],
  ['__queue_state', 'their finished jobs'],
  ['__redrive.q', 'redriven jobs of queue q'],
])('%s is deleted only with a confirmation', async (name, content) => {
  const { run, failure, admin } = await queueWorld();
  await run(admin.resetGroupOffsets('g', [{ topic: 't', to: 'earliest' }]));
  await run(admin.describeQueue('q'));
  const { topicId } = await run(admin.describeTopic(name));
  expect(await failure(admin.deleteTopic(name, { purge: true }))).toMatchObject(refusal(content));
  expect(await run(admin.describeTopic(name))).toMatchObject({ topicId });
  await run(admin.deleteTopic(name, FORCE));
});
