import { expect, test } from 'vitest';
import { consoleWorld } from '../console-world.ts';

test('a reset sets the offsets of its preview, although more messages have come', async () => {
  const { call, make, preview, send } = await consoleWorld();
  await make('resetOffsets', { group: 'g', topic: 't', to: 'earliest' });
  await send(6);
  const { token, table } = await preview('resetOffsets', { group: 'g', to: 'latest' });
  expect(table![1]).toEqual(['t-0', 0, 2, 'skips 2 messages']);
  await send(3);
  expect((await call('group', { group: 'g' })).lag).toBe(9);
  await call('confirm', { token });
  expect((await call('group', { group: 'g' })).lag).toBe(3);
  await expect(preview('resetOffsets', { group: 'g', to: { offset: 9 } })).rejects.toThrow(
    't-0 has offsets from 0 to 3, not 9 (3 of 3 items have failed)',
  );
});

test('deletes the offsets of one topic, and then the group', async () => {
  const { call, make } = await consoleWorld();
  await make('createTopic', { topic: 'u', partitions: 1 });
  for (const topic of ['t', 'u']) await make('resetOffsets', { group: 'g', topic, to: 'earliest' });
  await make('deleteOffsets', { group: 'g', topic: 't' });
  expect((await call('group', { group: 'g' })).partitions).toMatchObject([{ topic: 'u' }]);
  await make('deleteGroup', { group: 'g' });
  expect((await call('groups', {})).groups).toEqual([]);
});
