import { createHash } from 'node:crypto';
import type { QueueImage } from '../../metadata/queues.ts';
import { canonicalFilter, type QueueFilter, unionOf } from '../../model/queue-filter.ts';
import { faultOf } from './queue-settings.ts';

const MAX_FILTERS = 16;
export const ALL_RECORDS: QueueFilter = { keys: [], headers: [] };

const hashOf = (filter: QueueFilter): number =>
  createHash('sha256').update(canonicalFilter(filter)).digest().readUIntBE(0, 6);

/**
 * Decides the filter of a queue that a service declares again. During a deploy an old instance may
 * start last. Its filter, which the queue knows from before, must not drop the new version's jobs.
 *
 * @param force makes the declared filter the newest
 * @returns in `older` the declared filter, if it is that of an old instance
 */
export function declareFilter(
  { filter: current, filterHistory: history = [hashOf(current)] }: FilterState,
  declared: QueueFilter,
  force: boolean,
): Required<FilterState> & { readonly older?: QueueFilter } {
  const hash = hashOf(declared);
  const rank = history.indexOf(hash);
  if (rank < 0 || force) {
    const filterHistory = [...history.filter((each) => each !== hash), hash].slice(-MAX_FILTERS);
    return { filter: declared, filterHistory };
  }
  // A filter that nobody has declared, such as a union, gives way only to the newest.
  const currentRank = history.indexOf(hashOf(current));
  const isOlder = rank < (currentRank < 0 ? history.length - 1 : currentRank);
  if (!isOlder) return { filter: declared, filterHistory: history };
  // After a rollback, the old version needs its own jobs again.
  const union = unionOf(current, declared);
  const filter = union && !faultOf(union) ? union : current;
  return { filter, filterHistory: history, older: declared };
}

/**
 * What a declaration without a filter means. If the queue has had none before, it comes from that
 * version of the service, which needs all records. Otherwise the queue keeps its filter.
 */
export const omittedFilter = ({ filterHistory }: FilterState): QueueFilter | undefined =>
  filterHistory?.includes(hashOf(ALL_RECORDS)) ? ALL_RECORDS : undefined;

type FilterState = Pick<QueueImage, 'filter' | 'filterHistory'>;
