import { partitionName, type TopicPartition } from '../../base/model/ids.ts';
import { nameList } from '../../base/model/name-list.ts';
import { VarveError } from '../../client/errors.ts';
import type { Admin } from '../../client/main.ts';
import type { CommandContext } from '../command-context.ts';

/** Busy producers always have younger transactions open. */
const NOTABLE_MS = 1_000;
/** The notice is optional, so a slower broker is skipped. */
const MAX_WAIT_MS = 1_000;

/**
 * Names the partitions in which an open transaction hides records, so that nobody takes them for
 * read to the end.
 */
export async function tellOpenTransactions(
  admin: Admin,
  { errors, signal }: CommandContext,
  isRead: (partition: TopicPartition) => boolean,
): Promise<void> {
  const open = await admin
    .listOpenTransactions({ signal, timeoutMs: MAX_WAIT_MS })
    .catch((error: unknown) => {
      if (signal.aborted || !VarveError.is(error)) throw error;
    });
  const held = open?.transactions.filter((each) => each.ageMs >= NOTABLE_MS && isRead(each)) ?? [];
  if (held.length === 0) return;
  const names = nameList([...new Set(held.map(partitionName))]);
  errors.tell(
    `note: an open transaction holds back the newer records of ${names}; see "varve transaction list"\n`,
  );
}
