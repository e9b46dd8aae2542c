import { createHash } from 'node:crypto';
import {
  canonicalFilter,
  covers,
  type QueueFilter,
  unionOf,
} from '../../../base/model/queue-filter.ts';
import type { QueueImage } from '../../../core/metadata/queues.ts';
import { faultOf } from './queue-settings.ts';

const MAX_FILTERS = 16;
export const ALL_RECORDS: QueueFilter = { keys: [], headers: [] };

const hashOf = (filter: QueueFilter): number =>
  createHash('sha256').update(canonicalFilter(filter)).digest().readUIntBE(0, 6);

/**
 * Decides the filter of a queue that a service declares again. During a deploy any version may start
 * last. So a filter that the queue has seen before can only widen it.
 *
 * @returns in `older` the declared filter, if it only widens
 */
export function declareFilter(
  { filter: current, filterHistory: history = [hashOf(current)] }: FilterState,
  declared: QueueFilter,
  force: boolean,
): Required<FilterState> & { readonly older?: QueueFilter } {
  const hash = hashOf(declared);
  if (!history.includes(hash))
    return { filter: declared, filterHistory: [...history, hash].slice(-MAX_FILTERS) };
  // No version has asked for all records: an operator has left the filter to the next declaration.
  const isUnset = covers(current, ALL_RECORDS) && !history.includes(hashOf(current));
  if (force || isUnset) return { filter: declared, filterHistory: history };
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
