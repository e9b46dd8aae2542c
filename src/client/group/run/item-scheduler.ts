import { VISIT_RECORDS } from '../../consumer/consumer-pullers.ts';
import { Fifo } from '../../fifo.ts';
import type { PartitionItems, RunItem } from './partition-items.ts';

/**
 * Decides which ready item gets the next free handler. Partitions take turns, so a backlog delays no
 * other partition. A hot key would then wait in the line with each record, and be left to finish
 * alone. So it goes first, but at most every second time. Pure.
 */
export class ItemScheduler {
  readonly #concurrency: number;
  readonly #line = new Fifo<PartitionItems>();
  readonly #hot = new Fifo<RunItem>();
  #wasHot = false;

  constructor(concurrency: number) {
    this.#concurrency = concurrency;
  }

  get readyPartitions(): number {
    return this.#line.size;
  }

  /** @param waitingCount all items of the member that do not run */
  add(item: RunItem, waitingCount: number): void {
    const length = item.chain?.length ?? 0;
    // Such a key needs longer than all waiting items would, if they were spread over the handlers.
    if (length > 2 * VISIT_RECORDS && length * this.#concurrency > waitingCount)
      this.#hot.push(item);
    else {
      item.partition.ready.push(item);
      this.#enqueue(item.partition);
    }
  }

  /** Needs a free handler. The item may have been recalled while it waited. */
  next(): RunItem | undefined {
    const inLine = this.#wasHot || this.#hot.size === 0 ? this.#nextInLine() : undefined;
    const item = inLine ?? this.#hot.shift();
    this.#wasHot = item !== inLine;
    return item;
  }

  #nextInLine(): RunItem | undefined {
    for (let items = this.#line.shift(); items !== undefined; items = this.#line.shift()) {
      // Slow handlers would collect every slot. As one is free, some partition is below its share.
      // One handler does not count, or a hot key would slow its partition, and so its own supply.
      if ((items.runningCount - 1) * (this.#line.size + 1) >= this.#concurrency) {
        this.#line.push(items);
        continue;
      }
      items.isQueued = false;
      const item = items.ready.shift();
      if (items.ready.size > 0) this.#enqueue(items);
      if (item !== undefined) return item;
    }
    return undefined;
  }

  #enqueue(items: PartitionItems): void {
    if (items.isQueued) return;
    items.isQueued = true;
    this.#line.push(items);
  }
}
