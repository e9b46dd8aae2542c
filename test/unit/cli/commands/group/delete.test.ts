import { expect, test } from 'vitest';
import { varveAtBroker } from '../../at-broker.ts';

const { run } = await varveAtBroker();
await run(['topic', 'create', 't', '--partitions', '2']);

test('a group is deleted once', async () => {
  const make = () => run(['group', 'reset', 'g', '--topic', 't', '--to', 'latest']);
  await make();
  const deleted = await run(['group', 'delete', 'g']);
  expect(deleted).toEqual({ code: 0, stdout: 'deleted g\n', stderr: '' });
  const again = await run(['group', 'delete', 'g']);
  expect(again).toMatchObject({ code: 3, stdout: '' });
  expect(again.stderr).toContain('there is no group "g"');
  await make();
  expect((await run(['group', 'delete', 'g', '--json'])).stdout).toBe('{"groupId":"g"}\n');
});
