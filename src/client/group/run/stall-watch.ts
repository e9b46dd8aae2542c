import type { Fetcher } from '../../consumer/fetcher.ts';
import type { Failure } from '../../consumer/pull-iterator.ts';
import type { ClientLogger } from '../../warnings.ts';
import type { PartitionItems } from './partition-items.ts';

const TICKS_UNTIL_WARNING = 10;
const TICKS_COUNTED = 60;

/**
 * Reports stalled partitions, and keeps them from holding the whole fetch buffer. Their shares fit
 * into it, unless there are hundreds of them, or their batches are large.
 */
export class StallWatch {
  readonly #fetcher: Fetcher;
  readonly #logger: ClientLogger;
  readonly #group: string;
  /** How many records each partition had read at the last tick. */
  readonly #addedCounts = new WeakMap<PartitionItems, number>();
  /** For how long each read error has waited. */
  readonly #failedTicks = new WeakMap<Failure, number>();
  #ticks = 0;
  #fullTicks = 0;

  constructor(fetcher: Fetcher, logger: ClientLogger, group: string) {
    this.#fetcher = fetcher;
    this.#logger = logger;
    this.#group = group;
  }

  /** Drops the buffers of those that have read nothing since the last tick. They fetch again later. */
  tick(partitions: Iterable<PartitionItems>, hasFreeHandler: boolean): void {
    const fetcher = this.#fetcher;
    const { isFull } = fetcher;
    for (const items of partitions) {
      const { held, addedCount } = items;
      const isStalled = held.isBlocked && this.#addedCounts.get(items) === addedCount;
      if (isFull && hasFreeHandler && isStalled) fetcher.stop(held);
      this.#addedCounts.set(items, addedCount);
      if (items.failure !== undefined) this.#watchFailure(items.failure);
    }
    // Dropping buffers ends a shortage for a moment, so the ticks need not be consecutive.
    if (++this.#ticks % TICKS_COUNTED === 0 && this.#fullTicks < TICKS_UNTIL_WARNING)
      this.#fullTicks = 0;
    if (isFull && ++this.#fullTicks === TICKS_UNTIL_WARNING)
      this.#logger.warn(
        { group: this.#group },
        'the buffer cannot hold a batch of each partition, so some wait for others or are fetched again; raise `prefetchBytes`',
      );
  }

  /** A record that hangs, or is retried for ever, must not hide the error behind it. */
  #watchFailure(failure: Failure): void {
    const ticks = (this.#failedTicks.get(failure) ?? 0) + 1;
    this.#failedTicks.set(failure, ticks);
    if (ticks === TICKS_UNTIL_WARNING)
      this.#logger.warn(
        { err: failure.error, group: this.#group },
        'a partition cannot be read on; `run` fails once its earlier records are finished',
      );
  }
}
