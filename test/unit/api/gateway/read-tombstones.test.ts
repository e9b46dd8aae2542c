import { expect, test } from 'vitest';
import { readTopicCursor, topicCursor } from '../../../../src/api/gateway/tokens.ts';
import { atLevel } from '../../../support/older-level.ts';
import { bytes, gatewayWorld, keyed } from './gateway-world.ts';

/** Has a cursor from before the deletion of `gone`, whose tombstone compaction has dropped. */
async function afterCompaction() {
  const world = await gatewayWorld(1, { nodes: 1 });
  const { ask, admin, run, pass } = world;
  const configs = {
    'cleanup.policy': 'compact',
    'max.compaction.lag.ms': '1',
    'delete.retention.ms': '1',
  };
  const topic = 'c';
  await run(admin.createTopic({ name: topic, configs }));
  await ask('send', { topic, records: keyed(['a', 'b', 'gone', 'c']) });
  const { cursor } = await world.drain('read', { topic });
  await ask('send', { topic, records: [{ key: bytes('gone') }] });
  // One pass of the cleaner gives the tombstone its horizon, and the next one drops it.
  for (const key of 'de') {
    await ask('send', { topic, records: keyed([key]) });
    await pass(700_000);
  }
  return { ...world, topic, cursor };
}

test('a cursor that has missed a tombstone fails, unless it may skip', async () => {
  const { ask, refusal, topic, cursor } = await afterCompaction();
  for (const _ of ['first', 'again'])
    expect(await refusal('read', { topic, cursor })).toMatch(/tombstones of c-0.*skip_deleted/);
  const { warnings } = await ask('read', { topic, cursor, skipDeleted: true });
  expect(warnings).toEqual([expect.stringContaining('tombstones')]);
});

test('a reader pages through the compacted part, also with a cursor of 0.5.0', async () => {
  const { ask, drain, topic } = await afterCompaction();
  expect((await drain('read', { topic, limit: 1 })).values).toEqual([...'abcde']);
  const { cursor: first } = await ask('read', { topic, limit: 1 });
  const cursor = topicCursor.write(readTopicCursor(first), [1]);
  expect((await drain('read', { topic, cursor, limit: 1 })).values).toEqual([...'bcde']);
});

test('until the upgrade a cursor is one that 0.5.0 reads', async () => {
  const { ask } = await atLevel(8, () => gatewayWorld(1, { nodes: 1 }));
  await ask('send', { records: keyed(['a']) });
  expect(topicCursor.read((await ask('read')).cursor).offsets).toEqual([1]);
});

test('a consumer that resumes by an offset before a dropped tombstone fails', async () => {
  const { root, run, failure, topic } = await afterCompaction();
  const read = (more) => Array.fromAsync(root.consumer({ topics: [topic], until: 'end', ...more }));
  expect((await failure(read({ from: { offset: 4 } }))).message).toMatch(/tombstones of c-0/);
  expect(await run(read({ from: { offset: 4 }, onOutOfRange: 'earliest' }))).toHaveLength(2);
  for (const from of ['earliest', { offset: 0 }]) expect(await run(read({ from }))).toHaveLength(5);
  expect(await run(read({ from: { offset: 5 } }))).toHaveLength(2);
});
