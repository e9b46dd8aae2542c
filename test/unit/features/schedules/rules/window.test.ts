import { expect, test, vi } from 'vitest';
import { ByteWriter } from '../../../../../src/base/codec/writer.ts';
import { EntryBuffer } from '../../../../../src/features/schedules/rules/entry-buffer.ts';
import {
  bytesOf,
  targetOf,
  writeEntry,
} from '../../../../../src/features/schedules/rules/stored-records.ts';
import { Window } from '../../../../../src/features/schedules/rules/window.ts';

const BUDGET_BYTES = 1_500_000;

const topicOf = (n: number) => Buffer.alloc(16, n).toString('base64url');

/** `add` appends an entry that is due at its offset. */
function openWindow() {
  const limits = { budgetBytes: () => BUDGET_BYTES, nowMs: () => 0, isHeld: () => false };
  const window = new Window(limits, [1, 2]);
  window.refill(1).next();
  let offset = 0;
  const add = (topic: number, body: string): void => {
    const value = writeEntry(new ByteWriter(), offset, targetOf(topicOf(topic), 0), body);
    window.ranges.addBatch(offset, offset + 1, value.length);
    window.apply(bytesOf(`t/${offset}`), value, offset++);
  };
  return { window, add };
}

test('a window keeps its budget if small and large entries take turns, and it samples only the small', () => {
  const { window, add } = openWindow();
  for (let n = 0; n < 3_200; n++) add(0, 'x'.repeat(n % 2 === 0 ? 1 : 1_000));
  const entries = window.firstOf(targetOf(topicOf(0), 0), () => true);
  expect(entries.reduce((sum, { bodyBytes }) => sum + bodyBytes, 0)).toBeLessThan(BUDGET_BYTES);
  expect(window.horizonMs).toBe(entries.length);
});

test('topics that are purged together cost one pass over the entries of the others', () => {
  const { window, add } = openWindow();
  for (let topic = 0; topic <= 100; topic++) add(topic, 'x');
  using passes = vi.spyOn(EntryBuffer.prototype, 'keepOnly');
  for (let topic = 1; topic <= 100; topic++) window.purged(topicOf(topic));
  add(0, 'x');
  add(0, 'x');
  expect([window.heads().length, passes.mock.calls.length]).toEqual([1, 1]);
});

test('a scan loses no entry if compaction joins batches that it has read with later ones', () => {
  const limits = { budgetBytes: () => BUDGET_BYTES, nowMs: () => 0, isHeld: () => false };
  const window = new Window(limits, [1, 2]);
  const entry = (dueMs: number) =>
    writeEntry(new ByteWriter(), dueMs, targetOf(topicOf(0), 0), 'x');
  window.ranges.addBatch(0, 1, 1_000_000);
  window.apply(bytesOf('t/gone'), entry(1), 0);
  // The empty batch that now stands for the first two.
  window.ranges.addBatch(0, 2, 61);
  window.ranges.addBatch(2, 4, 200);
  window.apply(bytesOf('t/kept'), entry(2), 2);
  window.apply(bytesOf('t/gone'), null, 3);
  expect(window.ranges.at(2)!.weight).toBe(window.live.totals.weight);
  expect(window.refill(1).next().value).toMatchObject({ from: 1 });
});
