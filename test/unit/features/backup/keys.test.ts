import { expect, test } from 'vitest';
import { keysNeeded } from '../../../../src/features/backup/keys.ts';
import { backupWorld } from './backup-world.ts';

test('a backup needs the keys of what it builds on, also of an interrupted --full', async () => {
  const { cluster, send, store, backUp } = await backupWorld();
  await cluster.addTopic('t');
  await send('t', ['k=v']);
  const keysOf = async (keyIds: string[], full = false) => {
    Object.assign(store, { keyIds });
    return (await backUp({ full })).keyIds;
  };
  expect(await keysOf(['a', 'b'])).toEqual(['a']);
  store.failAt(1);
  await expect(keysOf(['a', 'b'], true)).rejects.toThrow('the store has failed');
  store.heal();
  expect(await keysOf(['b', 'a'])).toEqual(['b', 'a']);
  await expect(keysOf(['b'])).rejects.toThrow('reuse files of key a');
  expect(await keysOf(['b', 'a'], true)).toEqual(['b', 'a']);
  expect(await keysOf(['b', 'a'], true)).toEqual(['b']);
});

test('a backup that builds on one from before 0.4.0 may need all keys', () => {
  expect(keysNeeded({ keyIds: ['b', 'a'] }, {})).toEqual({ keyIds: ['b', 'a'] });
});
