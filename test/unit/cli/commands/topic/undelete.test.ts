import { expect, test } from 'vitest';
import { varveAtBroker } from '../../at-broker.ts';
import { Captured } from '../../run-varve.ts';

const { run } = await varveAtBroker();
const topic = (...args: string[]) => run(['topic', ...args]);
const deleted = async () => JSON.parse((await topic('list', '--deleted', '--json')).stdout);

test('a deleted topic is listed, and comes back under another name if its own is taken', async () => {
  await topic('create', 'a');
  await run(['produce', 'a'], { input: 'one\n' });
  const stderr = Object.assign(new Captured(), { isTTY: true });
  expect((await run(['topic', 'delete', 'a'], { stderr })).stderr).toMatch(
    /until \S+Z: "varve topic undelete a"/,
  );
  expect((await topic('list', '--deleted')).stdout).toMatch(
    /^NAME +PARTITIONS +DELETED +KEPT-UNTIL +ID\na +1 +\S+Z +\S+Z +\S{22}\n$/,
  );
  await topic('create', 'a');
  expect(await topic('undelete', 'a')).toMatchObject({
    code: 4,
    stderr: expect.stringContaining('--as NAME'),
  });
  expect(await topic('undelete', 'a', '--as', 'b')).toEqual({
    code: 0,
    stdout: 'undeleted a as b\n',
    stderr: '',
  });
  expect((await topic('list')).stdout).toMatch(/\na +1 +0 .*\nb +1 +1 /);
  expect(await topic('undelete', 'a')).toMatchObject({
    code: 3,
    stderr: expect.stringContaining('--deleted'),
  });
});

test('--purge removes only the topic in use, and tells of an earlier one that is still kept', async () => {
  await topic('create', 'c');
  await topic('delete', 'c');
  const [{ topicId }] = await deleted();
  expect(await topic('delete', 'c', '--purge')).toMatchObject({
    code: 3,
    stderr: expect.stringContaining('varve topic purge c'),
  });
  await topic('create', 'c');
  await run(['produce', 'c'], { input: 'one\ntwo\n' });
  expect(await topic('delete', 'c', '--purge')).toMatchObject({
    code: 0,
    stderr: expect.stringMatching(new RegExp(`up to 2 of 2 records .*--id ${topicId}`, 's')),
  });
  expect(await topic('purge', 'c', '--id', topicId)).toMatchObject({
    code: 0,
    stdout: `purged c (${topicId})\n`,
    stderr: expect.stringContaining('loses all records of its 1 partition'),
  });
  expect(await deleted()).toEqual([]);
});
