import { generateHybridIdentity } from 'age-encryption';
import { expect, test } from 'vitest';
import { NodeTimers } from '../../../../src/base/env/node-timers.ts';
import { newKey } from '../../../../src/base/object-store/age-key.ts';
import { DamageError } from '../../../../src/base/object-store/store.ts';
import { Archive } from '../../../../src/features/backup/archive.ts';
import { EncryptedStore } from '../../../../src/features/backup/encrypted-store.ts';
import { MemoryStore } from './backup-world.ts';

const MANIFEST = 'backups/20260131T120000.000Z.json';
const open = (store: MemoryStore, text: string) =>
  EncryptedStore.open(store, { file: 'my.key', text }, new NodeTimers({ keepProcess: true }));
const withNewKey = async (store: MemoryStore) => open(store, await newKey());

test.for([0, 1, 65_535, 65_536, 65_537, 131_072])(
  '%i bytes come back, are listed as so many, and cannot be changed',
  async (size) => {
    const plain = new MemoryStore();
    const store = await withNewKey(plain);
    const bytes = Buffer.alloc(size, 'secret');
    await store.put('data/a', bytes);
    expect(bytes.equals((await store.get('data/a'))!)).toBe(true);
    expect(await Array.fromAsync(store.list('data/'))).toMatchObject([
      { name: 'data/a', bytes: size },
    ]);
    const stored = plain.objects.get('data/a.age')!;
    expect(Buffer.from(stored).includes('secret')).toBe(false);
    for (const at of [0, 50, stored.length - 1]) {
      stored[at]! ^= 1;
      await expect(store.get('data/a')).rejects.toThrow(DamageError);
      stored[at]! ^= 1;
    }
  },
);

test('a wrong key, a missing key and a needless key are each named', async () => {
  const plain = new MemoryStore();
  await (await withNewKey(plain)).put(MANIFEST, new Uint8Array(1));
  const wrong = await withNewKey(plain);
  await expect(new Archive(wrong).ids()).rejects.toThrow('another key than that in my.key');
  await expect(new Archive(plain).ids()).rejects.toThrow('is encrypted; give its key');
  await plain.remove('backups/unfinished.json');
  await expect(wrong.get(MANIFEST)).rejects.toThrow('another key than that in my.key');
  await plain.put(MANIFEST, new Uint8Array(1));
  await expect(new Archive(wrong).ids()).rejects.toThrow('has backups that are not encrypted');
});

test('a file with anything but different secret keys is refused, and not quoted', async () => {
  const key = await newKey();
  for (const text of [
    '',
    'password',
    key + key,
    `${key}password`,
    key.slice(0, -2),
    /age1\w+/.exec(key)![0],
  ])
    await expect(open(new MemoryStore(), text)).rejects.toThrow(
      /^my.key must hold one secret key.*makes one$/,
    );
});

test('an object has the expiry of its encrypted file', async () => {
  const expiryOf = async (name: string) => ({ atMs: 1, rule: name });
  const store = await withNewKey(Object.assign(new MemoryStore(), { expiryOf }));
  expect(await store.expiryOf('data/a')).toEqual({ atMs: 1, rule: 'data/a.age' });
});

test('keys with headers of different lengths are refused', async () => {
  const text = (await newKey()) + (await generateHybridIdentity());
  await expect(open(new MemoryStore(), text)).rejects.toThrow('use keys of one type');
});
