import { VISIT_RECORDS } from '../../consumer/consumer-pullers.ts';
import type { HeldPartition } from '../held-partition.ts';
import { ItemScheduler } from './item-scheduler.ts';
import { PartitionItems, type RunItem, type Usage } from './partition-items.ts';
import type { RunSettings } from './run-options.ts';

/** The most items that wait in one partition, and in all. */
const PARTITION_ITEMS = 4_096;
const MEMBER_ITEMS = 32_768;
/**
 * A partition may use so many times what is free of the member's limits. One alone then takes three
 * quarters, and many stalled ones still leave some to the next.
 */
const TIMES_FREE = 3;
/** Large records can take that rest, too. So the partitions divide this part on top. */
const GUARANTEED_SHARE = 1 / 8;

export interface ItemQueueDeps {
  /** The most bytes of waiting records. */
  readonly maxBytes: number;
  partitionCount(): number;
  /** Whether commits list the records that were finished out of order. */
  storesGaps(): boolean;
  /** False postpones an item until the next `review`. */
  readonly mayStart: ((item: RunItem) => boolean) | undefined;
  /** Ends `PartitionReader.isBlocked`. */
  unblock(held: HeldPartition): void;
  /** A partition has finished the items before its read error. */
  onFailed(error: unknown): void;
}

/**
 * The records that `run` has read and not finished. Each partition reads ahead until a few of its
 * items are ready, past those that wait behind a busy key. At its limits, it alone is blocked. Pure.
 */
export class ItemQueue {
  readonly #settings: RunSettings;
  readonly #deps: ItemQueueDeps;
  readonly #scheduler: ItemScheduler;
  readonly #partitions = new Map<HeldPartition, PartitionItems>();
  /** Partitions that are blocked only by the member's limits. */
  readonly #crowdedOut = new Set<PartitionItems>();
  readonly #waiting: Usage = { count: 0, bytes: 0 };
  #viewedBytes = 0;
  /**
   * How many more asynchronous decodes may run. A partition that has some begins another only while
   * it has fewer than that. So if they fail or hang, it takes at most half of what is left.
   */
  #freeDecodes: number;

  constructor(settings: RunSettings, deps: ItemQueueDeps) {
    this.#settings = settings;
    this.#deps = deps;
    this.#freeDecodes = 2 * settings.concurrency;
    this.#scheduler = new ItemScheduler(settings.concurrency);
  }

  get partitions(): Iterable<PartitionItems> {
    return this.#partitions.values();
  }

  /** Beyond the member's limits, even an empty partition reads only if handlers may need that. */
  get isFull(): boolean {
    return this.#scheduler.readyPartitions >= this.#settings.concurrency && this.#usedShare >= 1;
  }

  of(held: HeldPartition): PartitionItems {
    let items = this.#partitions.get(held);
    if (items === undefined) {
      items = new PartitionItems(held);
      this.#partitions.set(held, items);
    }
    return items;
  }

  /**
   * Adds a record that lies in `buffer`. The caller copies it unless the item `isView`: the few
   * records of a slow key would otherwise keep every buffer of their partition in memory.
   */
  add(items: PartitionItems, offset: number, bytes: number, buffer: ArrayBufferLike): RunItem {
    const item = items.add(offset, bytes);
    this.#charge(item, true);
    if (items.viewed === undefined && this.#viewedBytes < 2 * this.#deps.maxBytes) {
      items.viewed = buffer;
      this.#viewedBytes += buffer.byteLength;
    }
    item.isView = items.viewed === buffer;
    if (item.isView) items.viewCount++;
    return item;
  }

  /** The item waits for its deserializers, or behind an item that does. Call `endDecode` afterwards. */
  beginDecode(item: RunItem): void {
    item.partition.decoding.push(item);
    this.#freeDecodes--;
  }

  endDecode(): void {
    this.#freeDecodes++;
  }

  /** The item is decoded. Without a key it waits for no other. */
  admit(item: RunItem, key: string | undefined): void {
    if (key === undefined || item.partition.joinKey(item, key)) this.setReady(item);
  }

  setReady(item: RunItem): void {
    this.#scheduler.add(item, this.#waiting.count);
  }

  /** The item for a free handler. It counts as running. */
  take(): RunItem | undefined {
    for (let item = this.#scheduler.next(); item !== undefined; item = this.#scheduler.next()) {
      if (!item.isWanted) continue;
      if (this.#deps.mayStart?.(item) === false) {
        item.partition.postponed.push(item);
        continue;
      }
      item.state = 'running';
      item.partition.runningCount++;
      // A retry will probably wait again, so nothing may take its place.
      if (item.retryTimer === undefined) this.#charge(item, false);
      this.update(item.partition);
      if (this.#crowdedOut.size > 0) this.#offerRoom();
      return item;
    }
    return undefined;
  }

  /** The item no longer runs, but keeps its key. `setReady` lets it run again. */
  suspend(item: RunItem): void {
    item.state = 'waiting';
    item.partition.runningCount--;
    this.#charge(item, true);
  }

  /** The item has run, or was never admitted. */
  remove(item: RunItem): void {
    const { partition } = item;
    if (item.state === 'running') partition.runningCount--;
    this.#charge(item, false);
    this.#endView(item);
    const next = partition.remove(item);
    if (next !== undefined) this.setReady(next);
    this.update(partition);
  }

  /** Removes recalled items, and applies the limits again after they have changed from outside. */
  review(): void {
    for (const items of this.#partitions.values()) {
      if (items.isRecalled) this.#removeWaiting(items);
      if (items.held.isLost && items.size === 0) this.#partitions.delete(items.held);
    }
    for (const items of this.#partitions.values()) {
      for (const item of items.postponed.splice(0)) this.setReady(item);
      this.update(items);
    }
  }

  /** Leaves the partitions as the next loop needs them. */
  close(): void {
    for (const items of this.#partitions.values()) {
      this.#removeWaiting(items);
      items.held.retries.clear();
      this.#deps.unblock(items.held);
    }
  }

  /** Blocks or unblocks a partition whose items have changed. */
  update(items: PartitionItems): void {
    const { held, failure } = items;
    if (failure !== undefined || !this.#wantsMore(items)) held.isBlocked = true;
    else if (held.isBlocked) this.#deps.unblock(held);
    // A program that seeks past the error must have had all records before it.
    if (failure !== undefined && items.size === 0 && !items.isRecalled)
      this.#deps.onFailed(failure.error);
  }

  get #usedShare(): number {
    return this.#shareOf(this.#waiting);
  }

  #shareOf({ count, bytes }: Usage): number {
    return Math.max(count / MEMBER_ITEMS, bytes / this.#deps.maxBytes);
  }

  #wantsMore(items: PartitionItems): boolean {
    if (items.waiting.count > 0 && !this.#hasRoom(items)) return false;
    if (this.#deps.storesGaps()) return items.window.isOpen(items);
    // All that follows the first unfinished record is repeated after a rebalance.
    const ahead = items.addedCount - (items.oldest?.serial ?? items.addedCount);
    return ahead < Math.max(PARTITION_ITEMS, this.#settings.concurrency);
  }

  #hasRoom(items: PartitionItems): boolean {
    const { order } = this.#settings;
    const room = Math.min(
      VISIT_RECORDS - items.ready.size - items.postponed.length,
      (order === 'partition' ? VISIT_RECORDS : PARTITION_ITEMS) - items.waiting.count,
    );
    // A blocked partition goes on only when that is worth a visit.
    if (room <= (items.held.isBlocked ? VISIT_RECORDS / 2 : 0)) return false;
    if (items.decoding.size >= Math.max(1, this.#freeDecodes)) return false;
    const own = this.#shareOf(items.waiting);
    if (own < TIMES_FREE * (1 - this.#usedShare)) return true;
    if (own * this.#deps.partitionCount() < GUARANTEED_SHARE) return true;
    this.#crowdedOut.add(items);
    return false;
  }

  #offerRoom(): void {
    const [first] = this.#crowdedOut;
    this.#crowdedOut.delete(first!);
    this.update(first!);
  }

  #removeWaiting(items: PartitionItems): void {
    for (const item of items.removeWaiting()) {
      item.retryTimer?.cancel();
      this.#charge(item, false);
      this.#endView(item);
    }
  }

  /** Counts the item against the limits, or no longer. */
  #charge(item: RunItem, isCharged: boolean): void {
    if (item.isCharged === isCharged) return;
    item.isCharged = isCharged;
    const sign = isCharged ? 1 : -1;
    const { waiting } = item.partition;
    waiting.count += sign;
    waiting.bytes += sign * item.bytes;
    this.#waiting.count += sign;
    this.#waiting.bytes += sign * item.bytes;
  }

  #endView({ isView, partition }: RunItem): void {
    if (!isView || --partition.viewCount > 0) return;
    this.#viewedBytes -= partition.viewed!.byteLength;
    partition.viewed = undefined;
  }
}
