import { expect, test } from 'vitest';
import { varveAtBroker } from '../../at-broker.ts';

const { run } = await varveAtBroker();

test('topics are deleted, and those that are missing told', async () => {
  for (const name of ['a', 'b', 'c']) await run(['topic', 'create', name]);
  expect(await run(['topic', 'delete', 'a'])).toEqual({
    code: 0,
    stdout: 'deleted a\n',
    stderr: '',
  });
  const { code, stdout, stderr } = await run(['topic', 'delete', 'b', 'a', '--json', '--purge']);
  expect(code).toBe(3);
  expect(JSON.parse(stdout)).toMatchObject([{ name: 'b' }]);
  expect(stderr).toMatch(/\nvarve: [^\n]*"a"[^\n]*\n$/);
  const left = JSON.parse((await run(['topic', 'list', '--json'])).stdout);
  expect(left).toMatchObject([{ name: 'c' }]);
});

test('the offsets of all groups are deleted only with --yes', async () => {
  await run(['topic', 'create', 'd']);
  await run(['group', 'reset', 'g', '--topic', 'd', '--to', 'earliest']);
  const remove = (...more) => run(['topic', 'delete', '__consumer_offsets', ...more]);
  expect((await remove()).stderr).toContain('add --yes');
  expect((await remove('--yes')).stdout).toBe('deleted __consumer_offsets\n');
});

test.each(['__redrive.q', '__queue_state', '__scheduled'])('%s needs --yes, too', async (name) => {
  await run(['queue', 'create', 'q', '--topic', 'c']);
  await run(['queue', 'describe', 'q']);
  await run(['produce', 'c', '--delay', '1h'], { input: 'later\n' });
  const remove = (...more) => run(['topic', 'delete', 'd', name, ...more]);
  expect(await remove()).toEqual({
    code: 4,
    stdout: '',
    stderr: expect.stringMatching(`^warning: ${name} is an internal .* holds .*\n.*add --yes`),
  });
  expect((await remove('--yes')).stdout).toContain(`${name}\n`);
});
