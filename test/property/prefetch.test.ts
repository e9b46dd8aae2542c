import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { fetchMethod } from '../../src/base/rpc/api/log-service.ts';
import { FetchConnection } from '../../src/client/consumer/fetch-connection.ts';
import { PrefetchBudget } from '../../src/client/consumer/prefetch-budget.ts';

/**
 * A stream, with the credit as its broker counts it and the batches that the reader has not taken.
 */
function open(budget) {
  const stream = { credit: 0, unread: [] as number[], isOpen: true };
  const send = (bytes) => {
    stream.credit += fetchMethod.request.decode(bytes).creditBytes;
    return true;
  };
  const channel = { stream: () => ({ send, fail() {} }) };
  const link = { nodeId: 1, channel, name: '', watch() {}, onClosed() {} };
  const connection = new FetchConnection(link, { readCommitted: false, budget, onFetched() {} });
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

test('every broker may send once the reader has taken all, and only a new one gets credit for a full buffer', async () => {
  await fc.assert(
    fc.property(fc.constantFrom(1, 200, 10_000, 16_000_000), steps, (totalBytes, drawn) => {
      const budget = new PrefetchBudget(totalBytes);
      const streams = [open(budget)];
      const unreadBytes = () => streams.flatMap(({ unread }) => unread).reduce((a, b) => a + b, 0);
      for (const { kind, at, bytes } of drawn) {
        const stream = streams[at % streams.length];
        const { connection, unread } = stream;
        const before = streams.map(({ credit }) => credit);
        if (kind === 'open') streams.push(open(budget));
        if (kind === 'read') unread.shift();
        if (kind === 'send' && stream.isOpen && stream.credit > 0) {
          stream.credit -= bytes;
          unread.push(bytes);
          budget.withhold(unreadBytes());
          connection.onMessage({ partitions: [{ records: [{ length: bytes }] }] });
        }
        if (kind === 'close') {
          stream.isOpen = false;
          connection.close();
        }
        budget.withhold(unreadBytes());
        budget.grantAll();
        const live = streams.filter(({ isOpen }) => isOpen);
        const share = Math.ceil(totalBytes / live.length);
        if (unreadBytes() === 0) for (const { credit } of live) expect(credit).toBeGreaterThan(0);
        if (kind === 'open') expect(streams.at(-1).credit).toBeGreaterThan(0);
        else if (streams.some(({ credit }, each) => credit > before[each])) {
          const granted = live.reduce((sum, { credit }) => sum + Math.min(credit, share), 0);
          expect(granted + unreadBytes()).toBeLessThanOrEqual(share * live.length);
        }
      }
    }),
    { numRuns: 500 },
  );
});
