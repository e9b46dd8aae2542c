import { expect, test } from 'vitest';
import { startBroker } from '../../../../../src/testing/main.ts';
import type { SourceEvent } from '../../../../../src/tools/operations/stores/appends.ts';
import { beginImport } from '../../../../../src/tools/operations/stores/import-events.ts';

const event = (offset: number, key: string, value: string | null): SourceEvent => ({
  key: Buffer.from(key),
  value: value === null ? null : Buffer.from(value),
  headers: value === null ? [{ key: 'varve-erase', value: null }] : [],
  timestampMs: 1_500_000_000_000,
  offset,
});

test('the cleaner, consumers and queues work in a store that begins beyond 2^32', async () => {
  const settings = { 'log.cleaner.backoff.ms': '50ms', 'log.cleaner.dedupe.buffer.size': '1MiB' };
  await using broker = await startBroker({ settings });
  await using client = await broker.connect();
  const deps = { client, signal: new AbortController().signal, warn() {} };
  const events = [event(0, 'a', 'erased'), event(1, 'b', 'kept'), event(2, 'a', null)];
  const values = async () => {
    await using reader = client.consumer({
      topics: ['s'],
      from: 'earliest',
      until: 'end',
      value: 'string',
    });
    return (await Array.fromAsync(reader)).map(({ value }) => value);
  };
  // The second import finds that the cleaner has removed an event of the first.
  for (const _ of [0, 1]) {
    const filling = await beginImport(deps, { name: 's' }, { above: 6e9, snapshots: false });
    for (const each of events) filling.add(0, [each]);
    await filling.finish();
    await expect.poll(values, { timeout: 30_000 }).toEqual(['kept', null]);
  }
  await client.admin().createQueue('q', { topics: ['s'], from: 'earliest' });
  await using queue = client.queue('q', { value: 'string' });
  const offsets: number[] = [];
  void queue.run(({ offset }) => void offsets.push(offset - 7e9));
  await expect.poll(() => offsets.toSorted(), { timeout: 30_000 }).toEqual([1, 2]);
}, 90_000);
