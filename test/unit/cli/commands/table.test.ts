import { expect, test } from 'vitest';
import { Interrupted } from '../../../../src/cli/exit-code.ts';
import { varveAtBroker } from '../at-broker.ts';
import { Captured, type RunOptions } from '../run-varve.ts';

const { run } = await varveAtBroker();

async function tableNamed(name: string) {
  await run(['table', 'create', name]);
  return (command: string, args: string[] = [], options?: RunOptions) =>
    run(['table', command, name, 'tea', ...args], options);
}

test('a key is put, read and deleted, and its text stays as it was typed', async () => {
  const tea = await tableNamed('prices');
  expect(await tea('put', ['4.50'])).toEqual({ code: 0, stdout: '0\n', stderr: '' });
  expect((await tea('get')).stdout).toBe('4.50\n');
  expect((await tea('get', ['--json'])).stdout).toBe('{"key":"tea","version":0,"value":"4.50"}\n');
  await tea('put', ['']);
  expect(await tea('get')).toMatchObject({ code: 0, stdout: '\n' });
  expect((await tea('delete')).stdout).toBe('none\n');
  const stderr = 'varve: prices has no key "tea"\n';
  expect(await tea('get')).toEqual({ code: 3, stdout: '', stderr });
});

test('a write with another version than the expected one is refused', async () => {
  const tea = await tableNamed('guarded');
  const stderr = expect.stringContaining('has version none, not the expected 0');
  expect(await tea('put', ['a', '--expected', '0'])).toMatchObject({ code: 4, stderr });
  expect((await tea('put', ['b', '--expected', 'none'])).code).toBe(0);
  const refused = await tea('delete', ['--expected', '7', '--json']);
  expect([refused.code, JSON.parse(refused.stdout).actual]).toEqual([4, 0]);
  expect((await tea('get')).stdout).toBe('b\n');
  expect((await tea('delete', ['--expected', '0'])).code).toBe(0);
});

test('the input is the value, byte for byte, but an empty one wipes nothing', async () => {
  const tea = await tableNamed('piped');
  const input = Buffer.from([0xff, 0xfe, 0x0d, 0x0a]);
  await tea('put', [], { input });
  expect((await tea('put')).code).toBe(2);
  expect(JSON.parse((await tea('get', ['--json'])).stdout).valueBase64).toBe('//4NCg==');
});

test.each([
  ['text', [], ['none\n', '0\t4\n']],
  [
    'json',
    ['--json'],
    ['{"key":"tea","version":"none","value":null}\n', '{"key":"tea","version":0,"value":"4"}\n'],
  ],
])('a watch prints each change as %s, until Ctrl-C', async (name, args, [absent, present]) => {
  const tea = await tableNamed(name);
  const [stdout, controller] = [new Captured(), new AbortController()];
  const watching = tea('watch', args, { stdout, signal: controller.signal });
  await stdout.until(absent!);
  await tea('put', ['4']);
  await stdout.until(present!);
  await tea('delete');
  await stdout.until(`${absent}${present}${absent}`);
  controller.abort(new Interrupted('SIGINT'));
  expect(await watching).toMatchObject({ code: 130, stderr: '' });
});

test('an event store is no table', async () => {
  await run(['events', 'create', 'orders']);
  const stderr = expect.stringContaining('key.index=events, not table; use: varve events');
  expect(await run(['table', 'get', 'orders', 'k'])).toMatchObject({ code: 4, stderr });
});
