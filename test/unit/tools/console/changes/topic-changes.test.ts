import { expect, test } from 'vitest';
import { consoleWorld } from '../console-world.ts';

test('creates, grows and configures a topic, and previews change nothing', async () => {
  const { call, make, preview } = await consoleWorld();
  const topic = 'u';
  const retention = async () =>
    (await call('topicSettings', { topic })).find(({ name }) => name === 'retention.ms');
  await make('createTopic', { topic, partitions: 2, settings: [['retention.ms', '30d']] });
  await expect(preview('addPartitions', { topic, partitions: 1 })).rejects.toThrow('topic "u"');
  await make('addPartitions', { topic, partitions: 4 });
  expect((await call('topic', { topic })).partitionCount).toBe(4);
  await preview('setTopicSetting', { topic, name: 'retention.ms', value: '1000' });
  expect(await retention()).toMatchObject({ value: '2592000000', source: 'topic' });
  await make('setTopicSetting', { topic, name: 'retention.ms' });
  expect(await retention()).toMatchObject({ source: 'default' });
});

test('says how much a deletion takes', async () => {
  const { preview, send } = await consoleWorld();
  await send(30);
  expect((await preview('deleteTopic', { topic: 't' })).summary).toMatch(
    /\(30 messages, \d+ bytes\)/,
  );
});

test('says what an internal topic holds', async () => {
  const { make, preview } = await consoleWorld();
  await make('resetOffsets', { group: 'g', topic: 't', to: 'earliest' });
  expect(await preview('deleteTopic', { topic: '__consumer_offsets' })).toMatchObject({
    summary: expect.stringContaining('This cannot be undone'),
    warnings: expect.arrayContaining([expect.stringContaining('offsets of all consumer groups')]),
  });
});

test('does not delete a topic that was made anew after the preview', async () => {
  const { call, make, preview } = await consoleWorld();
  const { token } = await preview('deleteTopic', { topic: 't' });
  await make('deleteTopic', { topic: 't' });
  await make('createTopic', { topic: 't' });
  await expect(call('confirm', { token })).rejects.toThrow('made anew');
});

test('undeletes a topic under another name, and purges one', async () => {
  const { call, make, preview } = await consoleWorld();
  await make('deleteTopic', { topic: 't' });
  const [{ topicId }] = await call('deletedTopics', {});
  await make('undeleteTopic', { topic: 't', topicId, newName: 'back' });
  await expect(preview('purgeTopic', { topic: 't', topicId })).rejects.toThrow('no deleted topic');
  await make('deleteTopic', { topic: 'back' });
  await make('purgeTopic', { topic: 'back', topicId });
  expect(await call('deletedTopics', {})).toEqual([]);
});

test('sends a tombstone with headers', async () => {
  const { call, make } = await consoleWorld();
  await make('produce', { topic: 't', partition: 2, key: 'k', value: null, headers: [['a', 'b']] });
  expect(await call('message', { topic: 't', partition: 2, offset: 0 })).toMatchObject({
    value: null,
    headers: [{ key: 'a', value: { base64: btoa('b') } }],
  });
});

test('a preview says what a change deletes or weakens, and a deletion needs the typed name', async () => {
  const { preview, send, pass } = await consoleWorld([1, 2, 3]);
  await send(30);
  await pass(1_000);
  const retention = (value: string) =>
    preview('setTopicSetting', { topic: 't', name: 'retention.ms', value });
  expect(await retention('7')).toMatchObject({
    typed: 't',
    warnings: [expect.stringContaining('7 milliseconds instead of 7 days')],
    table: [
      ['Now', 'After'],
      ['604800000 (7 days)', '7 (7 milliseconds)'],
    ],
  });
  expect(await retention('8d')).not.toHaveProperty('typed');
  expect((await retention('30d')).warnings).toEqual([]);
  const { warnings, table } = await preview('setReplicationFactor', {
    topic: 't',
    replicationFactor: 1,
  });
  expect(warnings).toEqual([expect.stringContaining('will have 1 copy instead of 3')]);
  expect(table[1]).toEqual(['t-0', expect.stringMatching(/^\d$/)]);
});

test('tells what becomes of a store, its snapshots and its dead letters', async () => {
  const { cluster, context, call, preview, make } = await consoleWorld();
  const { admin } = context.session;
  const create = () =>
    cluster.run(
      admin.createEventStore('s', {
        snapshots: true,
        configs: { 'deletion.protection': true, 'allowed.writes': 'all' },
        force: true,
      }),
    );
  const { topicId } = await create();
  await cluster.run(admin.createQueue('q', { topics: ['s'], deadLetters: 'dead' }));
  await make('produce', { topic: 's', key: 'k', value: 'v' });
  await expect(preview('deleteTopic', { topic: 's' })).rejects.toThrow('deletion.protection');
  await make('setTopicSetting', { topic: 's', name: 'deletion.protection' });
  expect(`${(await preview('deleteTopic', { topic: 's' })).warnings}`).toContain(
    'is an event store',
  );
  expect(await make('deleteTopic', { topic: 's' })).toBe('Deleted s, with s.snapshots.');
  await create();
  expect((await call('contact', {})).histories).toEqual([expect.stringContaining(topicId)]);
  expect(await preview('purgeTopic', { topic: 's', topicId })).toMatchObject({
    summary: expect.stringContaining('with s.snapshots'),
    warnings: [expect.stringContaining('dead (dead letters)')],
  });
});
