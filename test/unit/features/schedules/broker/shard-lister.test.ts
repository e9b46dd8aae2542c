import { expect, test } from 'vitest';
import { ByteWriter } from '../../../../../src/base/codec/writer.ts';
import { topicId } from '../../../../../src/base/model/ids.ts';
import { ShardLister } from '../../../../../src/features/schedules/broker/shard-lister.ts';
import {
  bytesOf,
  targetOf,
  tickText,
  writeEntry,
} from '../../../../../src/features/schedules/rules/stored-records.ts';
import { Window } from '../../../../../src/features/schedules/rules/window.ts';

const TOPIC = topicId('AAAAAAAAAAAAAAAAAAAAAQ');
/** It has neither a key nor a value. */
const BODY = `\x01\x01${tickText(0)}`;
const ENTRY = writeEntry(new ByteWriter(), 0, targetOf(TOPIC, 0), BODY, '1000 UTC ');

/**
 * The first page of two among the repeating entries a to d. During the first read one of them gets
 * another value, and compaction removes the old one.
 */
async function firstPage(changed: string, value: Uint8Array | null) {
  const limits = { budgetBytes: () => 10_000, nowMs: () => 0, isHeld: () => false };
  const window = new Window(limits, [1, 2]);
  const records: { key: Uint8Array; value: Uint8Array | null }[] = [];
  const append = (id: string, value: Uint8Array | null): void => {
    const key = bytesOf(`t/${id}`);
    window.ranges.addBatch(records.length, records.length + 1, 100);
    window.apply(key, value, records.push({ key, value }) - 1);
  };
  for (const id of 'abcd') append(id, ENTRY);
  const read = async (from: number, _: number, visit: (record: unknown, at: number) => void) => {
    if (records.length === 4) append(changed, value);
    if (window.live.has(records[from]!.key, from)) visit(records[from], from);
    return { next: from + 1, bytes: 100 };
  };
  const lister = new ShardLister({ timers: { nextTurn: setImmediate } } as never);
  const request = { topicId: TOPIC, prefix: 't', id: '', position: '', repeating: true };
  const page = await lister.list({ read } as never, window, {
    ...request,
    limit: 2,
    maxBytes: 1e6,
  });
  return [page.schedules.map(({ id }) => id), page.position];
}

test('a list of repeating entries goes on if one is cancelled meanwhile', async () => {
  expect(await firstPage('b', null)).toEqual([['a', 'c'], 'c']);
});

test('a list has a repeating entry that ticks and is compacted while it is read', async () => {
  expect(await firstPage('a', ENTRY)).toEqual([['a', 'b'], 'b']);
});
