import { partitionName, type TopicPartition } from '../../base/model/ids.ts';
import { VarveError } from '../../client/errors.ts';
import type { Admin, CallOptions } from '../../client/main.ts';

/** Long enough for an election. */
export const LEADERS_TIMEOUT_MS = 5_000;

/** Where the records of a partition begin and end. */
export interface PartitionOffsets {
  readonly topic: string;
  readonly partition: number;
  /** The first offset. */
  readonly earliest: number;
  /** The one that its next record will have. */
  readonly latest: number;
  /** Why the offsets are not known. */
  readonly error: VarveError | undefined;
}

/** Asks the leaders of these partitions. A partition whose leader is silent gets an error. */
export async function offsetsOf(
  admin: Admin,
  partitions: readonly TopicPartition[],
  options: CallOptions,
): Promise<PartitionOffsets[]> {
  const ask = (some: readonly TopicPartition[], at: 'earliest' | 'latest') =>
    admin.listOffsets(
      some.map(({ topic, partition }) => ({ topic, partition, at })),
      options,
    );
  // In this order the first offset is never beyond the next one.
  const earliest = await ask(partitions, 'earliest');
  // A leader that did not respond is not asked a second time.
  const answered = earliest.filter(({ error }) => error === undefined);
  const latest = (await ask(answered, 'latest')).values();
  return partitions.map(({ topic, partition }, at) => {
    const first = earliest[at]!;
    const next = first.error === undefined ? latest.next().value! : first;
    return { topic, partition, earliest: first.offset, latest: next.offset, error: next.error };
  });
}

/**
 * The last stable offsets that open transactions hold back, by partition name. Leaves out those of
 * leaders that do not answer soon, or know no transactions.
 */
export async function heldStableOffsets(
  admin: Admin,
  signal: AbortSignal,
): Promise<ReadonlyMap<string, number>> {
  const held = new Map<string, number>();
  try {
    const open = await admin.listOpenTransactions({ signal, timeoutMs: 1_000 });
    for (const each of open.transactions) {
      const name = partitionName(each);
      held.set(name, Math.min(each.firstOffset, held.get(name) ?? each.firstOffset));
    }
  } catch (error) {
    if (signal.aborted || !VarveError.is(error)) throw error;
  }
  return held;
}
