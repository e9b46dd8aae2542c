import type { Timer } from '../../../base/env/ports.ts';
import type { MessageMemory } from '../../../base/rpc/message-memory.ts';
import type { ConsumerRecord } from '../../api/records.ts';
import type { AnyRecord } from '../../client-env.ts';
import type { Failure } from '../../consumer/pull-iterator.ts';
import type { Unreadable } from '../../consumer/record-decoder.ts';
import { Fifo } from '../../fifo.ts';
import type { HeldPartition } from '../held-partition.ts';
import { CommitWindow } from './commit-window.ts';

/** The unfinished items of one key. Only the first may run. */
interface KeyChain {
  readonly key: string;
  last: RunItem | undefined;
  length: number;
}

/** What waiting items use of the limits. */
export interface Usage {
  count: number;
  bytes: number;
}

/** A record on its way through `run`. */
export class RunItem {
  readonly partition: PartitionItems;
  readonly offset: number;
  /** Counts the partition's records. Offsets would not, after compaction. */
  readonly serial: number;
  readonly bytes: number;
  state: 'waiting' | 'running' | 'over' = 'waiting';
  /** Undefined while a deserializer works on it. */
  record: AnyRecord | Unreadable | undefined;
  /** Its bytes, from which `onError` and each retry get a record of their own. */
  source: ConsumerRecord | undefined;
  /** Its bytes lie in `PartitionItems.viewed`. */
  isView = false;
  /** Held until it is finished. After any other end, a handler or an error may still have its bytes. */
  memory: MessageMemory | undefined;
  /** It counts in `PartitionItems.waiting`. */
  isCharged = false;
  /** Set from its first backoff on. */
  retryTimer: Timer | undefined;
  chain: KeyChain | undefined;
  nextOfKey: RunItem | undefined;
  /** Its unfinished neighbours in the partition. */
  older: RunItem | undefined;
  newer: RunItem | undefined;

  constructor(partition: PartitionItems, offset: number, bytes: number) {
    this.partition = partition;
    this.offset = offset;
    this.serial = partition.addedCount;
    this.bytes = bytes;
  }

  /** After a seek, a pause or a revocation a waiting record is read again, or by another member. */
  get isWanted(): boolean {
    return this.state !== 'over' && !this.partition.isRecalled;
  }
}

/** The unfinished items of one partition, in the order of their offsets and by key. Pure. */
export class PartitionItems {
  readonly held: HeldPartition;
  readonly window: CommitWindow = new CommitWindow();
  readonly waiting: Usage = { count: 0, bytes: 0 };
  /** Items that are being decoded, and those behind them. They join their keys in order. */
  decoding: Fifo<RunItem> = new Fifo();
  /** Items that wait only for a handler. */
  ready: Fifo<RunItem> = new Fifo();
  /** Ready items of a pipeline that wait for space for their results. */
  postponed: RunItem[] = [];
  /** The read error that follows the items. */
  failure: Failure | undefined;
  /** The one fetched buffer that waiting items may keep in memory, and how many do. */
  viewed: ArrayBufferLike | undefined;
  viewCount = 0;
  runningCount = 0;
  /** It waits in the line for a handler. */
  isQueued = false;
  /** The last `HeldPartition.round` whose recalled items are removed. */
  #round: number;
  readonly #chains = new Map<string, KeyChain>();
  #oldest: RunItem | undefined;
  #newest: RunItem | undefined;
  #size = 0;
  #addedCount = 0;

  constructor(held: HeldPartition) {
    this.held = held;
    this.#round = held.round;
  }

  /** Its waiting items were taken back, and are yet to be removed. */
  get isRecalled(): boolean {
    return this.#round !== this.held.round;
  }

  get size(): number {
    return this.#size;
  }

  get addedCount(): number {
    return this.#addedCount;
  }

  get oldest(): RunItem | undefined {
    return this.#oldest;
  }

  /** The oldest first. */
  toArray(): RunItem[] {
    const items: RunItem[] = [];
    for (let item = this.#oldest; item !== undefined; item = item.newer) items.push(item);
    return items;
  }

  add(offset: number, bytes: number): RunItem {
    const item = new RunItem(this, offset, bytes);
    item.older = this.#newest;
    if (this.#newest === undefined) this.#oldest = item;
    else this.#newest.newer = item;
    this.#newest = item;
    this.#size++;
    this.#addedCount++;
    return item;
  }

  /** Puts an item behind the others of its key. True if there are none. */
  joinKey(item: RunItem, key: string): boolean {
    const chain = this.#chains.get(key);
    item.chain = chain ?? { key, last: item, length: 1 };
    if (chain === undefined) {
      this.#chains.set(key, item.chain);
      return true;
    }
    chain.last!.nextOfKey = item;
    chain.last = item;
    chain.length++;
    return false;
  }

  /** Removes an item that no other of its key precedes, and returns the next of that key. */
  remove(item: RunItem): RunItem | undefined {
    const { older, newer, chain, nextOfKey } = item;
    if (older === undefined) this.#oldest = newer;
    else older.newer = newer;
    if (newer === undefined) this.#newest = older;
    else newer.older = older;
    item.older = item.newer = item.nextOfKey = undefined;
    item.state = 'over';
    this.#size--;
    if (chain !== undefined && --chain.length === 0) {
      this.#chains.delete(chain.key);
      // The map's old tables keep the chain for long (see `Slots`), but need not keep the item.
      chain.last = undefined;
    }
    return nextOfKey;
  }

  /** Removes and returns the items that do not run. Those that run keep their keys. */
  removeWaiting(): RunItem[] {
    const { waiting = [], running = [] } = Object.groupBy(this.toArray(), ({ state }) => state);
    for (const item of waiting) this.remove(item);
    for (const item of running) {
      item.nextOfKey = undefined;
      if (item.chain !== undefined) item.chain.last = item;
    }
    this.decoding = new Fifo();
    this.ready = new Fifo();
    this.postponed = [];
    this.failure = undefined;
    this.#round = this.held.round;
    return waiting;
  }
}
