import type { StateHolder, StatePool } from '../../../base/model/state-budget.ts';
import type { SegmentIndexes } from '../format/segment-indexes.ts';

const KIND = 'segment-indexes';
/** Thinning is not undone, so indexes keep this share when other caches grow for a while. */
const KEPT_SHARE = 0.25;

/** Whether these indexes give way when the pool is full. */
export const mustThin = (pool: StatePool, indexes: SegmentIndexes): boolean =>
  indexes.canThin && pool.cacheShareOf(KIND) > KEPT_SHARE;

/**
 * The holder of a segment's indexes, which give way by losing half their entries.
 *
 * @param thin replaces the indexes by thinned ones, now or soon, and charges those
 */
export const indexHolder = (
  pool: StatePool,
  indexes: () => SegmentIndexes | null | undefined,
  thin: () => void,
): StateHolder => ({
  kind: KIND,
  name: '',
  isCache: true,
  giveWay() {
    const current = indexes();
    if (!current || !mustThin(pool, current)) return 0;
    thin();
    return current.memoryBytes / 2;
  },
});
