import { expect, test } from 'vitest';
import { CopyWindow } from '../../../../src/core/replication/copy-window.ts';

const PIECE_BYTES = 576 * 1024;

/** Copies for ten model seconds over a link that needs `pieceMs` for each piece. */
function copy(roundTripMs: number, pieceMs: number) {
  const due = Array.from({ length: 20_000 }, (): (() => void)[] => []);
  let [nowMs, freeMs, pieces, longestQueueMs] = [0, 0, 0, 0];
  const after = (ms: number, work: () => void) => due[nowMs + ms]!.push(work);
  const window = new CopyWindow({ after }, () => roundTripMs);
  for (; nowMs < 10_000; nowMs++) {
    for (const work of due[nowMs]!) work();
    while (!window.isFull) {
      const end = ++pieces;
      window.sent(1, end, PIECE_BYTES);
      freeMs = Math.max(freeMs, nowMs) + pieceMs;
      longestQueueMs = Math.max(longestQueueMs, freeMs - nowMs);
      after(freeMs - nowMs + roundTripMs, () => window.release(1, end));
    }
  }
  return { utilisation: (pieces * pieceMs) / 10_000, queuedPieces: longestQueueMs / pieceMs };
}

test.for([0, 2])('at %i ms new records wait behind one piece at most', (roundTripMs) => {
  expect(copy(roundTripMs, 10).queuedPieces).toBe(1);
});

test.for([10, 60, 300])(
  'a distant link that takes %i ms for a piece is used, and not flooded',
  (ms) => {
    const { utilisation, queuedPieces } = copy(100, ms);
    expect(utilisation).toBeGreaterThan(0.9);
    expect(queuedPieces).toBeLessThanOrEqual(2 + 25 / ms);
  },
);
