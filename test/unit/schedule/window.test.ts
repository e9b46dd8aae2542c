import { expect, test } from 'vitest';
import { ByteWriter } from '../../../src/codec/writer.ts';
import { bytesOf, targetOf, writeEntry } from '../../../src/schedule/stored-records.ts';
import { Window } from '../../../src/schedule/window.ts';

const TARGET = targetOf(Buffer.alloc(16, 1).toString('base64url'), 0);

test('a window keeps its budget if small and large entries take turns, and it samples only the small', () => {
  const [budgetBytes, count] = [1_500_000, 3_200];
  const limits = { budgetBytes: () => budgetBytes, nowMs: () => 0, isHeld: () => false };
  const window = new Window(limits, [1, 2]);
  window.refill(1).next();
  window.stretches.addBatch(0, count, 1);
  for (let n = 0; n < count; n++) {
    const body = 'x'.repeat(n % 2 === 0 ? 1 : 1_000);
    window.apply(bytesOf(`t/${n}`), writeEntry(new ByteWriter(), n, TARGET, body), n);
  }
  const entries = window.firstOf(TARGET, () => true);
  expect(entries.reduce((sum, { bodyBytes }) => sum + bodyBytes, 0)).toBeLessThan(budgetBytes);
  expect(window.horizonMs).toBe(entries.length);
});
