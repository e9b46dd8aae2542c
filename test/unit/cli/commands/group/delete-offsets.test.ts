import { expect, test } from 'vitest';
import { varveAtBroker } from '../../at-broker.ts';

const { run } = await varveAtBroker();
for (const topic of ['t', 'u']) await run(['topic', 'create', topic, '--partitions', '3']);
await run(['group', 'reset', 'g', '--topic', 't', '--topic', 'u', '--to', 'latest']);

const forget = (...args) => run(['group', 'delete-offsets', 'g', ...args]);

test('offsets of partitions, or of all of a topic, are deleted', async () => {
  const some = await forget('--topic', 't:0,2');
  expect(some).toEqual({ code: 0, stdout: 'deleted the offsets of t-0, t-2\n', stderr: '' });
  expect((await forget('--topic', 't', '--json')).stdout).toBe('[{"topic":"t","partition":1}]\n');
  const { partitions } = JSON.parse((await run(['group', 'describe', 'g', '--json'])).stdout);
  expect(partitions.map(({ topic }) => topic)).toEqual(['u', 'u', 'u']);
});

test('a topic that the group has not read is not found, and one has to be given', async () => {
  const unread = await forget('--topic', 'no');
  expect(unread).toMatchObject({ code: 3, stdout: '' });
  expect(unread.stderr).toBe('varve: group "g" has no offsets of no\n');
  expect((await forget()).stderr).toContain("required option '--topic <T[:PARTITIONS]>' not");
});
