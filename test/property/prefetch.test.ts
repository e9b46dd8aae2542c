import fc from 'fast-check';
import { expect, test } from 'vitest';
import { FetchConnection } from '../../src/client/consumer/fetch-connection.ts';
import { PrefetchBudget } from '../../src/client/consumer/prefetch-budget.ts';
import { fetchRequestCodec } from '../../src/rpc/api/log-codecs.ts';

/**
 * A stream, with the credit as its broker counts it and the batches that the reader has not taken.
 */
function open(budget) {
  const stream = { credit: 0, unread: [] as number[], isOpen: true };
  const send = (bytes) => {
    stream.credit += fetchRequestCodec.decode(bytes).creditBytes;
    return true;
  };
  const channel = { stream: () => ({ send, fail() {} }) };
  const events = { onFetched() {}, onLost() {} };
  const connection = new FetchConnection(1, { readCommitted: false, budget }, channel, events);
  budget.grantAll();
  return Object.assign(stream, { connection });
}

const steps = fc.array(
  fc.record({
    kind: fc.constantFrom('open', 'send', 'send', 'read', 'read', 'close'),
    at: fc.nat(),
    bytes: fc.constantFrom(1, 70, 3_000, 5_000_000),
  }),
  { maxLength: 60, size: 'max' },
);

test('a broker may send whenever the reader has taken all of its stream, and no byte of the budget is lost', () => {
  fc.assert(
    fc.property(fc.constantFrom(1, 200, 10_000, 16_000_000), steps, (totalBytes, drawn) => {
      const budget = new PrefetchBudget(totalBytes);
      const streams = [open(budget)];
      for (const { kind, at, bytes } of drawn) {
        const stream = streams[at % streams.length];
        const { connection, unread } = stream;
        if (kind === 'open') streams.push(open(budget));
        if (kind === 'read' && unread.length > 0) connection.release(unread.shift());
        if (kind === 'send' && stream.isOpen && stream.credit > 0) {
          stream.credit -= bytes;
          unread.push(bytes);
          connection.onMessage({ partitions: [{ records: [{ length: bytes }] }] });
        }
        if (kind === 'close') {
          stream.isOpen = false;
          connection.close();
        }
        for (const each of streams) {
          if (each.isOpen && each.unread.length === 0) expect(each.credit).toBeGreaterThan(0);
        }
      }
      for (const { connection, unread } of streams) {
        connection.close();
        for (const bytes of unread) connection.release(bytes);
      }
      expect(budget.freeBytes).toBe(totalBytes);
    }),
    { numRuns: 500 },
  );
});
