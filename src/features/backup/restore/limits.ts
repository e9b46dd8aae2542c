import type { Archive } from '../archive.ts';
import { batchesOf, type History } from './history.ts';
import type { FoundEnd } from './time-end.ts';

/** How much of a partition is restored. */
export interface Limit {
  /** Exclusive. */
  readonly end: number;
  /** Before this offset the partition gets every committed record of the original. */
  readonly wholeTo: number;
  /**
   * For each producer, the offset from which its transactions are left out, as they go on past an
   * end or commit later.
   */
  readonly leftOut: ReadonlyMap<number, number>;
}

export const noLimit = ({ end, stable }: History): Limit => ({
  end,
  wholeTo: stable,
  leftOut: new Map(),
});

/** The batches of one transaction in one partition. */
interface Part {
  readonly producerId: number;
  readonly epoch: number;
  readonly firstOffset: number;
  /** Whether one of them lies at or past the end, or the commit came after the time. */
  readonly isLate: boolean;
  /**
   * In Kafka's first protocol the transactions of a producer share an epoch. In the second, each
   * marker raises it.
   */
  readonly sharesEpoch: boolean;
}

/**
 * Leaves out the transactions that were open at the time, or reach beyond an end. `mayBeTorn` says
 * that some of them cannot be recognised in other partitions.
 */
export async function limitsAt(
  archive: Archive,
  histories: readonly History[],
  ends: readonly FoundEnd[],
  untilMs: number,
): Promise<{ readonly limits: Limit[]; readonly mayBeTorn: boolean }> {
  /** For each producer, the epoch of its first transaction that is late in any partition. */
  const lateEpochs = new Map<number, number>();
  const withTransactions = new Set<History>();
  let mayBeTorn = false;
  for (const [index, history] of histories.entries()) {
    await visitParts(archive, history, ends[index]!, untilMs, (part) => {
      withTransactions.add(history);
      if (!part.isLate) return;
      const { producerId, epoch } = part;
      if (part.sharesEpoch) mayBeTorn = histories.length > 1;
      else lateEpochs.set(producerId, Math.min(epoch, lateEpochs.get(producerId) ?? epoch));
    });
  }
  const limits: Limit[] = [];
  for (const [index, history] of histories.entries()) {
    const end = ends[index]!.offset;
    const leftOut = new Map<number, number>();
    // The second pass needs what the first has found in all partitions.
    const leaveOut = ({ producerId, epoch, firstOffset, isLate }: Part): void => {
      const isOut = isLate || epoch >= (lateEpochs.get(producerId) ?? Number.POSITIVE_INFINITY);
      if (isOut && !leftOut.has(producerId)) leftOut.set(producerId, firstOffset);
    };
    if (withTransactions.has(history))
      await visitParts(archive, history, ends[index]!, untilMs, leaveOut);
    const wholeTo = [...leftOut.values()].reduce(
      (a, b) => Math.min(a, b),
      Math.min(end, history.stable),
    );
    limits.push({ end, wholeTo, leftOut });
  }
  return { limits, mayBeTorn };
}

/** Transactional batches from below metadata.version 5 have no markers, and are plain records. */
async function visitParts(
  archive: Archive,
  history: History,
  { offset: end, laterFrom }: FoundEnd,
  untilMs: number,
  visit: (part: Part) => void,
): Promise<void> {
  const open = new Map<number, Part>();
  for await (const batches of batchesOf(archive, history)) {
    for (const batch of batches) {
      const { producerId, producerEpoch: epoch, baseOffset } = batch;
      const part = open.get(producerId);
      if (batch.isControl) {
        const endsLater = baseOffset >= laterFrom && batch.maxTimestamp > untilMs;
        if (part !== undefined)
          visit({ ...part, isLate: part.isLate || endsLater, sharesEpoch: part.epoch === epoch });
        open.delete(producerId);
      } else if (batch.isTransactional) {
        const first = { producerId, epoch, firstOffset: baseOffset, sharesEpoch: true };
        // Compaction may have removed the marker of an earlier transaction.
        const begun = part?.epoch === epoch ? part : first;
        open.set(producerId, { ...begun, isLate: batch.nextOffset > end });
      }
    }
  }
}
