import { Semaphore } from '../../../base/env/concurrency.ts';

/**
 * Limits the background work of all key indexes of a node, as each piece needs buffers. Under an
 * even load all partitions are due at the same moment.
 */
export type KeyWork = Readonly<
  Record<'loads' | 'flushes' | 'smallMerges' | 'largeMerges', Semaphore>
>;

export const newKeyWork = (): KeyWork => ({
  loads: new Semaphore(4),
  flushes: new Semaphore(16),
  smallMerges: new Semaphore(8),
  largeMerges: new Semaphore(2),
});
