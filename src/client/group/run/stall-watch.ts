import type { Logger } from '../../../telemetry/logger.ts';
import type { Fetcher } from '../../consumer/fetcher.ts';
import type { PartitionJobs } from './partition-jobs.ts';

const TICKS_UNTIL_WARNING = 10;

/**
 * Keeps stalled partitions from holding the whole fetch buffer. Their shares fit into it, unless
 * there are hundreds of them, or their batches are large.
 */
export class StallWatch {
  readonly #fetcher: Fetcher;
  readonly #logger: Logger;
  readonly #group: string;
  /** How many records each partition had read at the last tick. */
  readonly #addedCounts = new WeakMap<PartitionJobs, number>();
  #starvedTicks = 0;

  constructor(fetcher: Fetcher, logger: Logger, group: string) {
    this.#fetcher = fetcher;
    this.#logger = logger;
    this.#group = group;
  }

  /** Drops the buffers of those that have read nothing since the last tick. They fetch again later. */
  tick(partitions: Iterable<PartitionJobs>, hasFreeHandler: boolean): void {
    const fetcher = this.#fetcher;
    const isStarved = hasFreeHandler && fetcher.isFull;
    for (const jobs of partitions) {
      const { held, addedCount } = jobs;
      const isStalled = held.isBlocked && this.#addedCounts.get(jobs) === addedCount;
      if (isStarved && isStalled) fetcher.stop(held);
      this.#addedCounts.set(jobs, addedCount);
    }
    if (isStarved && fetcher.isFull && ++this.#starvedTicks === TICKS_UNTIL_WARNING)
      this.#logger.warn(
        { group: this.#group },
        'handlers are idle because the buffer cannot hold a batch of each partition; raise `prefetchBytes`',
      );
  }
}
