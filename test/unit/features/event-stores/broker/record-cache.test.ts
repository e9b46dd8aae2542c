import { expect, test, vi } from 'vitest';
import { RecordCache } from '../../../../../src/features/event-stores/broker/record-cache.ts';
import { KeyCluster } from '../../../../simulation/keys/key-cluster.ts';
import { EVENTS } from '../../../../simulation/keys/key-topics.ts';

const recordAt = (offset: number, value = new Uint8Array(8_000)) => ({
  offset,
  value,
  key: new Uint8Array(1),
  headers: [],
  timestampMs: 0,
});

test('the cache keeps a record that is in use, and at most 32 MiB of others', () => {
  const cache = new RecordCache(32 * 1024 ** 2).of({});
  const offsets = Array.from({ length: 20_000 }, (_, at) => at);
  const value = new Uint8Array(8_000);
  for (const at of offsets) {
    cache.add(recordAt(at, value));
    expect(cache.get(0)?.offset).toBe(0);
  }
  const kept = offsets.filter((at) => cache.get(at) !== undefined);
  expect(kept.length * value.length).toBeLessThan(32 * 2 ** 20);
  expect(kept.length).toBeGreaterThan(1_000);
});

test('a cached record keeps no more memory than its own bytes', async () => {
  using of = vi.spyOn(RecordCache.prototype, 'of');
  const keys = await KeyCluster.open(EVENTS, [1, 2]);
  await keys.append(1, ['a=kept']);
  expect(await keys.read(1, 'a')).toBe('0:kept @0');
  const { key, value, headers } = of.mock.results.at(-1)!.value.get(0);
  const parts = [key, value, ...headers.map((header) => header.value)];
  const size = Buffer.concat(parts).length;
  for (const part of parts) expect(part.buffer.byteLength).toBeLessThanOrEqual(size);
});

test('after a forced election a read does not get the record that had the offset before', async () => {
  const configs = { ...EVENTS.configs, 'min.insync.replicas': '1' };
  const keys = await KeyCluster.open({ ...EVENTS, configs }, [1, 2]);
  const { cluster } = keys;
  await cluster.stop(2);
  await keys.append(1, ['a=lost']);
  expect(await keys.read(1, 'a')).toBe('0:lost @0');
  keys.isolate(1);
  await keys.start(2);
  await cluster.pass(5_000);
  await cluster.run(keys.client.admin().electLeaders([keys.place], { unclean: true }));
  await cluster.pass(500);
  expect(await keys.append(2, ['a=new'])).toBe('a@0');
  cluster.wires.mend();
  await cluster.pass(5_000);
  await keys.lead(1);
  expect(await keys.read(1, 'a')).toBe('0:new @0');
});
