import { randomBytes } from 'node:crypto';
import { Decrypter, Encrypter, generateHybridIdentity, identityToRecipient } from 'age-encryption';
import { expect, test, vi } from 'vitest';
import { NodeTimers } from '../../../../src/base/env/node-timers.ts';
import { AgeKey, newKey } from '../../../../src/base/object-store/age-key.ts';
import { AgeStore } from '../../../../src/base/object-store/age-store.ts';
import { DamageError } from '../../../../src/base/object-store/store.ts';
import { MemoryStore } from '../../features/backup/backup-world.ts';

const BLOCK = 65_536;
const SEALED = BLOCK + 16;
const range = (start: number, length: number) => ({ range: { start, length } });

async function open(plain = new MemoryStore(), identity?: string) {
  const text = identity ?? (await newKey()).split('\n')[1]!;
  const key = await AgeKey.parse({ file: 'my.key', text });
  const timers = new NodeTimers({ keepProcess: true });
  return { plain, text, key, timers, store: new AgeStore(plain, key, timers) };
}

test.for([0, 1, BLOCK - 1, BLOCK, BLOCK + 1, 3 * BLOCK, 257 * BLOCK + 5])(
  'the library reads %i bytes of ours, and we read any range of its file',
  async (size) => {
    const { plain, text, store } = await open();
    const bytes = randomBytes(size);
    await store.put('ours', bytes);
    const decrypter = new Decrypter();
    decrypter.addIdentity(text);
    expect(bytes.equals(await decrypter.decrypt(plain.objects.get('ours.age')!))).toBe(true);
    const encrypter = new Encrypter();
    encrypter.addRecipient(await identityToRecipient(text));
    encrypter.addRecipient(/age1\w+/.exec(await newKey())![0]);
    await plain.put('theirs.age', await encrypter.encrypt(bytes));
    expect(bytes.equals((await store.get('theirs'))!)).toBe(true);
    const edges = [0, 1, BLOCK - 1, BLOCK, BLOCK + 1, 2 * BLOCK];
    for (const start of [...edges, Math.max(0, size - 3), size, size + BLOCK])
      for (const length of edges) {
        const got = await store.get('theirs', range(start, length));
        expect(bytes.subarray(start, start + length).equals(got!), `${start}+${length}`).toBe(true);
      }
  },
);

test('a range fetches the header once, and only its blocks', async () => {
  const { plain, store } = await open(undefined, await generateHybridIdentity());
  await store.put('a', randomBytes(9 * BLOCK));
  const get = vi.spyOn(plain, 'get');
  await store.get('a', range(BLOCK, BLOCK));
  await store.get('a', range(4 * BLOCK - 1, 2));
  const lengths = get.mock.calls.map(([, options]) => options?.range?.length);
  expect(lengths).toEqual([4096, SEALED + 1, 2 * SEALED + 1]);
});

test('a cached header outlasts neither a replacement nor a removal by another node', async () => {
  const { plain, text, store } = await open();
  const other = (await open(plain, text)).store;
  for (const byte of [1, 2]) {
    await other.put('a', Uint8Array.of(byte));
    expect([...(await store.get('a', range(0, 9)))!]).toEqual([byte]);
  }
  await other.remove('a');
  expect(await store.get('a', range(0, 9))).toBeUndefined();
  expect(await other.get('a', range(0, 9))).toBeUndefined();
});

test('a file that is cut, extended or shuffled is damaged, and a wrong key is named', async () => {
  const { plain, key, store } = await open();
  await store.put('a', randomBytes(3 * BLOCK));
  const wrong = (await open(plain)).store;
  await expect(wrong.get('a', range(0, 1))).rejects.toThrow('another key than that in my.key');
  const file = plain.objects.get('a.age')!;
  const at = key.headerBytes;
  for (const bad of [
    ...[0, at - 1, at, at + 5, at + SEALED, at + SEALED + 5, -1].map((end) => file.slice(0, end)),
    Buffer.concat([file, Buffer.alloc(1)]),
    file.slice().copyWithin(at, at + SEALED, at + 2 * SEALED),
  ]) {
    await plain.put('a.age', bad);
    await expect(store.get('a')).rejects.toThrow(DamageError);
    await expect(store.get('a', range(0, 3 * BLOCK))).rejects.toThrow(DamageError);
  }
});

test('a large object leaves turns of the event loop to other work', async () => {
  const { store, timers } = await open();
  const turns = vi.spyOn(timers, 'nextTurn');
  await store.put('a', new Uint8Array(128 * BLOCK));
  await store.get('a');
  expect(turns).toHaveBeenCalledTimes(2 * 15);
});
