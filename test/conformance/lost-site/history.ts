import assert from 'node:assert/strict';
import { forEachLimited } from '../../../src/base/env/concurrency.ts';
import type { Client } from '../../../src/client/api/client.ts';

const KEY_EVENTS = 100;
const EVENT_BYTES = 5_000;
/** So nearly every chunk of a backup has an erase marker, which a plain restore reads in advance. */
const ERASED_EVERY = 10;

const keysOf = (gb: number): number[] => [...Array((gb * 1e9) / KEY_EVENTS / EVENT_BYTES).keys()];
const eventOf = (key: number): Buffer => Buffer.alloc(EVENT_BYTES, `${key} `);
const storeOf = (client: Client) => client.eventStore('history', { key: 'string', value: 'bytes' });

/** An event store with one replica, so that both sites and the backup fit on one machine. */
export async function writeHistory(client: Client, gb: number): Promise<void> {
  await client.admin().createEventStore('history', { partitionCount: 6, replicationFactor: 1 });
  const store = storeOf(client);
  await forEachLimited(keysOf(gb), 12, async (key) => {
    await store.append(`${key}`, Array(KEY_EVENTS).fill(eventOf(key)), { expected: 'none' });
    if (key % ERASED_EVERY !== 0) return;
    await store.append(`gone ${key}`, [eventOf(key)], { expected: 'none' });
    await store.erase(`gone ${key}`, { ifFinished: false });
  });
}

export async function checkHistory(client: Client, gb: number): Promise<void> {
  const store = storeOf(client);
  const read = (key: string) => Array.fromAsync(store.read(key), ({ value }) => value!);
  await forEachLimited(keysOf(gb), 12, async (key) => {
    const [events, expected] = [await read(`${key}`), eventOf(key)];
    assert.equal(events.length, KEY_EVENTS);
    assert.ok(events.every((event) => expected.equals(event)));
    if (key % ERASED_EVERY === 0) assert.deepEqual(await read(`gone ${key}`), []);
  });
}
