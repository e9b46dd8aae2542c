import { afterAll, expect, test } from 'vitest';
import { memoryEnv } from '../../../../../src/base/env/memory-env.ts';
import { varveAtBroker } from '../../at-broker.ts';

const { broker, run } = await varveAtBroker();
const client = await broker.connect();
afterAll(() => client.close());
await run(['topic', 'create', 't', '--partitions', '2']);
await run(['produce', 't', '--partition', '0'], { input: 'a\nb\nc\n' });

const reset = (group, ...args) => run(['group', 'reset', group, ...args]);
const offsets = async (group) =>
  (await client.admin().describeGroup(group)).partitions.map(({ offset }) => offset);

test('the new offsets are shown with those before', async () => {
  await reset('g', '--topic', 't:0', '--to', '1');
  const dry = await reset('g', '--to', 'latest', '--dry-run');
  const table = [
    'TOPIC  PARTITION  OFFSET  BEFORE',
    't              0       3       1',
    't              1       0       -',
    '',
  ].join('\n');
  const said = (what) => ({
    code: 0,
    stdout: `g ${what} on at these offsets\n${table}`,
    stderr: '',
  });
  expect(dry).toEqual(said('would go'));
  expect(await offsets('g')).toEqual([1]);
  // All of the topic, also what the group has not come to.
  expect(await reset('g', '--to', 'latest')).toEqual(said('goes'));
  expect(await offsets('g')).toEqual([3, 0]);
  const { stdout } = await reset('g', '--topic', 't:0', '--to', 'earliest', '--json');
  expect(stdout).toBe('[{"topic":"t","partition":0,"offset":0,"previousOffset":3}]\n');
});

test.each([
  ['2', 2],
  ['-5m', 0],
  ['1970-01-01T00:00:00Z', 0],
  ['9007199254740991ms', 3],
])('--to %s is a place to go on', async (to, offset) => {
  expect(await reset('to', '--topic', 't:0', '--to', to)).toMatchObject({ code: 0, stderr: '' });
  expect(await offsets('to')).toEqual([offset]);
});

test('records wait in a partition without an offset, also after an undo of a reset', async () => {
  await run(['topic', 'create', 'u', '--partitions', '2']);
  await run(['produce', 'u', '--partition', '1'], { input: 'a\nb\n' });
  await reset('undone', '--topic', 'u:0', '--to', 'latest');
  const { stdout } = await run(['group', 'describe', 'undone', '--json']);
  expect(JSON.parse(stdout).lag).toBe(2);
  const env = memoryEnv();
  const file = await env.files.open('/before.json', 'create');
  await file.write(0, [Buffer.from(stdout)]);
  await file.close();
  const undo = () => run(['group', 'reset', 'undone', '--from-file', '/before.json'], { env });
  await reset('undone', '--to', 'latest');
  expect([(await undo()).code, await offsets('undone')]).toEqual([0, [0, 0]]);
  await client.admin().deleteTopic('u');
  await run(['topic', 'create', 'u', '--partitions', '2']);
  expect((await undo()).stderr).toContain('another topic named u');
});

test('what describe --json has printed is put back, also to another group', async () => {
  const resets = [{ topic: 't', partition: 0, to: { offset: 2 }, metadata: 'käufe' }];
  await client.admin().resetGroupOffsets('before', resets);
  const { stdout } = await run(['group', 'describe', 'before', '--json']);
  const env = memoryEnv();
  const write = async (text) => {
    const file = await env.files.open('/before.json', 'create');
    await file.write(0, [Buffer.from(text)]);
    await file.close();
  };
  await write(`\ufeff${stdout}`);
  const file = ['--from-file', '/before.json'];
  expect((await run(['group', 'reset', 'after', ...file], { env })).code).toBe(0);
  const { partitions } = await client.admin().describeGroup('after');
  expect(partitions).toMatchObject([{ partition: 0, offset: 2, metadata: 'käufe' }]);
  for (const text of ['', '[]', '{"partitions":[{"topic":"t","partition":0}]}', 'null']) {
    await env.files.removeFile('/before.json');
    await write(text);
    const { code, stderr } = await run(['group', 'reset', 'after', ...file], { env });
    expect(code).toBe(2);
    expect(stderr).toContain('/before.json is not what `varve group describe GROUP --json` prints');
  }
});

test.each([
  [[], 2, 'give --to with earliest, latest, an offset, a time'],
  [['--to', 'latest'], 3, 'there is no group "new"'],
  [['--to', '4', '--topic', 't:0'], 4, 't-0 has offsets from 0 to 3, not 4'],
  [['--to', 'latest', '--topic', 'no'], 3, "there is no topic 'no'"],
  [['--to', 'latest', '--from-file', 'f'], 2, "cannot be used with option '--to <WHERE>'"],
  [['--topic', 't', '--from-file', 'f'], 2, "cannot be used with option '--topic"],
])('%j is refused in words', async (args, code, words) => {
  const finished = await reset('new', ...args);
  expect(finished).toMatchObject({ code, stdout: '' });
  expect(finished.stderr).toContain(words);
  expect(finished.stderr.split('\n')).toHaveLength(2);
});

test('a group with members is left alone, and it is told what to do', async () => {
  const consumer = client.consumer({ group: 'busy', topics: ['t'] });
  for await (const _ of consumer) break;
  for (const args of [[], ['--dry-run']]) {
    const { code, stdout, stderr } = await reset('busy', '--to', 'latest', ...args);
    expect({ code, stdout }).toEqual({ code: 4, stdout: '' });
    expect(stderr).toMatch(/^varve: group "busy" has members, [^\n]*; stop them first\n$/);
  }
  await consumer.close();
});
