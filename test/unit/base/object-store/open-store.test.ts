import { once } from 'node:events';
import { readdirSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect, onTestFinished, test, vi } from 'vitest';
import { NodeRandom } from '../../../../src/base/env/node-random.ts';
import { NodeTimers } from '../../../../src/base/env/node-timers.ts';
import { newKey } from '../../../../src/base/object-store/age-key.ts';
import { FolderStore } from '../../../../src/base/object-store/folder-store.ts';
import { openRemoteStore } from '../../../../src/base/object-store/open-store.ts';
import { StoreError } from '../../../../src/base/object-store/store.ts';
import { TemporaryFolder } from '../../../support/processes.ts';

const BYTES = Uint8Array.of(0, 1, 2, 3);
const open = (location: string, variables = {}, text?: string) =>
  openRemoteStore(
    { location, key: text === undefined ? undefined : { file: 'my.key', text } },
    { timers: new NodeTimers({ keepProcess: true }), random: new NodeRandom(), variables },
  );

test('a bad location, missing credentials and a bad key are refused', async () => {
  for (const location of ['', 'a/b', 'gs://b', 'file://a/b', 'file:///%', 's3://', 's3://bucket'])
    await expect(open(location), location).rejects.toThrow(StoreError);
  using folder = new TemporaryFolder();
  await expect(open(folder.path, {}, 'password')).rejects.toThrow(StoreError);
});

test.for(['', '.age'])(
  'a folder is made at the first write, and serves ranges of x%s',
  async (end) => {
    using folder = new TemporaryFolder();
    const path = join(folder.path, 'a b');
    const store = await open(pathToFileURL(path).href, {}, end ? await newKey() : undefined);
    expect(readdirSync(folder.path)).toEqual([]);
    await expect(Array.fromAsync(store.list('t/'))).rejects.toThrow('mount or create it');
    await store.put('t/0/x', BYTES);
    expect(readdirSync(join(path, 't/0'))).toEqual([`x${end}`]);
    const from = async (start: number) => [
      ...(await store.get('t/0/x', { range: { start, length: 2 } }))!,
    ];
    expect(await Promise.all([1, 3, 9].map(from))).toEqual([[1, 2], [3], []]);
    await expect(store.put(`t/0/x${end}/y`, BYTES)).rejects.toThrow(StoreError);
    writeFileSync(join(path, `t/0/y${end}.crashed.tmp`), '');
    for await (const { name } of store.list('t/')) await store.remove(name);
    expect(readdirSync(path)).toEqual([]);
  },
);

test('a node writes into a folder that another one has removed', async () => {
  using folder = new TemporaryFolder();
  const [one, other] = [await open(folder.path), await open(folder.path)];
  await one.put('t/0/x', BYTES);
  await other.remove('t/0/x');
  await one.put('t/0/y', BYTES);
  await other.remove('t/0/x');
  expect(await Array.fromAsync(other.list('t/'))).toMatchObject([{ name: 't/0/y', bytes: 4 }]);
});

test('a folder that hangs holds a quarter of the threads, whatever is aborted', async () => {
  using folder = new TemporaryFolder();
  const hang = Promise.withResolvers<undefined>();
  const get = vi.spyOn(FolderStore.prototype, 'get').mockReturnValue(hang.promise);
  onTestFinished(() => get.mockRestore());
  const begun = () => get.mock.calls.map(([name]) => name).join('');
  const store = await open(folder.path, { UV_THREADPOOL_SIZE: '8' });
  const stop = new AbortController();
  const calls = [...'abcd'].map((name) => store.get(name, stop).catch((reason) => reason));
  stop.abort('late');
  expect(await Promise.all(calls)).toEqual(['late', 'late', 'late', 'late']);
  const later = store.get('e');
  await new Promise(setImmediate);
  expect(begun()).toBe('ab');
  hang.resolve(undefined);
  await later;
  expect(begun()).toBe('abe');
});

test('requests share a connection, and a signal ends each kind', async () => {
  let stop: AbortController | undefined;
  let connections = 0;
  await using server = createServer((_, response) => (stop ? stop.abort('late') : response.end()));
  await once(server.on('connection', () => connections++).listen(0, '127.0.0.1'), 'listening');
  const store = await open('s3://bucket', {
    AWS_ACCESS_KEY_ID: 'id',
    AWS_SECRET_ACCESS_KEY: 'secret',
    AWS_ENDPOINT_URL: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
  });
  for (const name of 'abc') await store.get(name);
  expect(connections).toBe(1);
  for (const call of [
    (signal: AbortSignal) => store.get('a', { signal }),
    (signal: AbortSignal) => store.put('a', BYTES, signal),
    (signal: AbortSignal) => store.remove('a', signal),
    (signal: AbortSignal) => Array.fromAsync(store.list('a/', signal)),
  ]) {
    stop = new AbortController();
    await expect(call(stop.signal)).rejects.toBe('late');
  }
});
