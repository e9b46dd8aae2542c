import { expect, test } from 'vitest';
import { calls } from '../../../../src/tools/console/calls.ts';
import { consoleWorld } from './console-world.ts';

test('bad input is refused with the name of its field', async () => {
  const { call, preview } = await consoleWorld();
  const query = { topic: 't', order: 'newest' };
  for (const [input, message] of [
    [null, 'the input must be an object'],
    [{ order: 'newest' }, 'topic is missing'],
    [{ ...query, limit: 9 }, 'limit is not a known field'],
    [{ ...query, partition: 1.5 }, 'partition must be a whole number from 0'],
    [{ ...query, partition: 3 }, 'topic t has partitions 0 to 2, not 3'],
    [{ ...query, key: 'k'.repeat(1025) }, 'key must be a text of 1 to 1024 characters'],
    [{ ...query, cursor: { 0: -1 } }, 'cursor.0 must be a whole number'],
    [{ ...query, from: { timestampMs: null } }, 'from must be an offset, or a time'],
  ] as const) {
    await expect(call('messages', input as never)).rejects.toThrow(message);
  }
  await expect(preview('constructor' as never, {})).rejects.toThrow('change must be one of');
});

test('a change needs the token of its preview, and is made and logged once however often it is confirmed', async () => {
  const { call, preview, lines, cluster, context } = await consoleWorld();
  const { token } = await preview('produce', { topic: 't', value: 'secret' });
  await expect(call('confirm', { token: 'guess' })).rejects.toMatchObject({ status: 403 });
  expect((await call('topic', { topic: 't' })).records).toBe(0);
  const confirm = () => calls.confirm({ token }, context);
  const stored = { done: expect.stringContaining('Stored at offset 0') };
  expect(await cluster.run(Promise.all([confirm(), confirm()]))).toEqual([stored, stored]);
  for (let more = 0; more < 33; more++) await preview('electPreferred', {});
  expect(await call('confirm', { token })).toEqual(stored);
  expect(lines.filter(({ fields }) => 'change' in fields)).toHaveLength(1);
  expect((await call('topic', { topic: 't' })).records).toBe(1);
  expect(JSON.stringify(lines)).toContain('Sends a value of 6 bytes');
  expect(JSON.stringify(lines)).not.toContain('secret');
});

test('a change that has failed is not tried again by its token', async () => {
  const { call, make, preview } = await consoleWorld();
  const { token } = await preview('createTopic', { topic: 'u' });
  await make('createTopic', { topic: 'u' });
  await expect(call('confirm', { token })).rejects.toThrow('exists');
  await make('deleteTopic', { topic: 'u' });
  await expect(call('confirm', { token })).rejects.toThrow('exists');
});

test('a token expires with time, and when too many wait', async () => {
  const { call, preview, pass } = await consoleWorld();
  const tokens: string[] = [];
  while (tokens.length < 33) tokens.push((await preview('electPreferred', {})).token);
  await expect(call('confirm', { token: tokens[0]! })).rejects.toThrow('expired');
  await call('confirm', { token: tokens[1]! });
  await pass(301_000);
  await expect(call('confirm', { token: tokens[2]! })).rejects.toThrow('expired');
});

test('a read-only console gives no token', async () => {
  const { call } = await consoleWorld();
  const node = { nodeId: 1, version: '1', isReadOnly: true };
  await expect(
    call('preview', { change: 'deleteTopic', input: { topic: 't' } }, { node }),
  ).rejects.toThrow('console.read.only');
});
