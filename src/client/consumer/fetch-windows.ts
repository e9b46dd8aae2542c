import type { Timer, Timers } from '../../base/env/ports.ts';
import type { FetchWindowUpdate } from '../../base/rpc/generated/varve/v1/log.codec.ts';
import { onceATurn } from '../once-a-turn.ts';
import type { FetchBuffer } from './fetch-buffer.ts';
import type { FetchConnection } from './fetch-connection.ts';
import type { Lane } from './lane.ts';
import type { PartitionReader } from './partition-reader.ts';

/** With smaller shares, the cost of each read would limit a topic with many partitions. */
const MAX_SHARES = 256;
/** A small share is refilled when so much of it is free, which keeps reads large. */
const REFILL_FRACTION = 3 / 4;
/** A large share is refilled in such steps, which keeps a long link busy. */
const REFILL_BYTES = 256 * 1024;
/** What the first windows share, so that a reader that only looks does not fetch megabytes. */
const FIRST_BYTES = 64 * 1024;
/** If no response comes in this time, the broker is too far away for one more round trip. */
const NEAR_MS = 20;

export interface FetchWindowsDeps {
  /** The windows are small until the reader has finished all that a partition has sent. */
  readonly beginsSmall: boolean;
  readonly timers: Timers;
  readonly buffer: FetchBuffer;
  /** May grow and shrink. */
  readonly readers: readonly PartitionReader[];
  /** Readers without a link may have room now, or the buffer has shrunk. */
  onChange(): void;
}

/**
 * Limits each partition to its share of `prefetchBytes`, so that a slow one leaves room for the
 * others. As in HTTP/2, the broker sends no more than a partition's window, and the client raises
 * that as it reads.
 */
export class FetchWindows {
  readonly #prefetchBytes: number;
  readonly #deps: FetchWindowsDeps;
  /** The lanes with a backlog at their brokers. */
  readonly #behind = new Set<Lane>();
  readonly #toRefill = new Set<Lane>();
  /** The changes of one turn share a request. */
  readonly #adjustSoon: () => void;
  #isSmall: boolean;
  #firstResponse: Timer | undefined;

  constructor(prefetchBytes: number, deps: FetchWindowsDeps) {
    this.#prefetchBytes = prefetchBytes;
    this.#deps = deps;
    this.#isSmall = deps.beginsSmall && prefetchBytes > FIRST_BYTES;
    this.#adjustSoon = onceATurn(deps.timers, () => {
      if (this.excessBytes > 0) this.#trim();
      this.#refill();
    });
  }

  /** The window of a new position. Any partition may get records, so all count. */
  get firstBytes(): number {
    return this.#shareAmong(this.#deps.readers.length);
  }

  /** What the buffer has beyond its limit. Many partitions or large batches can cause that. */
  get excessBytes(): number {
    return this.#deps.buffer.bytes - 2 * this.#prefetchBytes;
  }

  /** Whether more of the partition is to be requested now. */
  hasRoom(lane: Lane): boolean {
    const share = this.#shareOf(lane);
    const requested = Math.max(0, lane.reader.link?.windowBytes ?? 0);
    return share - lane.bytes - requested >= Math.min(REFILL_FRACTION * share, REFILL_BYTES);
  }

  /** A position was sent. Until its response, the partition may have a backlog. */
  begun(lane: Lane): void {
    this.#behind.add(lane);
    if (!this.#isSmall || this.#firstResponse !== undefined) return;
    this.#firstResponse = this.#deps.timers.after(NEAR_MS, () => this.#widen());
    this.#firstResponse.unref();
  }

  /** The partition is no longer fetched. */
  ended(lane: Lane): void {
    this.#behind.delete(lane);
  }

  /** The partition waits at a growth of its topic, or goes on. */
  setWaiting(lane: Lane, isWaiting: boolean): void {
    this.#setBehind(lane, !isWaiting);
  }

  /**
   * A response for the lane's position has been buffered.
   *
   * @param hasMore whether the partition has records beyond the response
   */
  arrived(lane: Lane, bytes: number, hasMore: boolean): void {
    const link = lane.reader.link!;
    link.windowBytes -= bytes;
    this.#firstResponse?.cancel();
    // A broker that may not send reports no new records either.
    this.#setBehind(lane, hasMore || link.windowBytes <= 0);
    if (this.excessBytes > 0) this.#adjustSoon();
  }

  // Hot path: runs for each batch.
  shrunk(lane: Lane): void {
    if (this.#isSmall && lane.isEmpty && lane.reader.link !== undefined) this.#widen();
    if (!this.hasRoom(lane)) return;
    this.#toRefill.add(lane);
    this.#adjustSoon();
  }

  #widen(): void {
    const { buffer, readers } = this.#deps;
    this.#isSmall = false;
    for (const reader of readers) this.#toRefill.add(buffer.laneOf(reader));
    this.#adjustSoon();
  }

  /** Idle partitions leave their shares to those with a backlog. */
  #shareOf(lane: Lane): number {
    return lane.isBehind ? this.#backlogShare : this.firstBytes;
  }

  get #backlogShare(): number {
    return this.#shareAmong(Math.max(this.#behind.size, this.#deps.buffer.filled.size));
  }

  #shareAmong(count: number): number {
    const bytes = this.#isSmall ? FIRST_BYTES : this.#prefetchBytes;
    return Math.ceil(bytes / Math.min(Math.max(1, count), MAX_SHARES));
  }

  #setBehind(lane: Lane, isBehind: boolean): void {
    if (isBehind) this.#behind.add(lane);
    else this.#behind.delete(lane);
    lane.isBehind = isBehind;
    this.#deps.buffer.update(lane);
  }

  /** A lane may have filled while it had the only backlog. It gives way to the others now. */
  #trim(): void {
    const share = this.#backlogShare;
    for (const lane of this.#deps.buffer.filled) {
      const { link, isHalted } = lane.reader;
      if (isHalted || lane.bytes <= 2 * share || !lane.trim(share)) continue;
      link?.connection.stop(lane.reader);
      this.#setBehind(lane, true);
      this.#deps.onChange();
    }
  }

  #refill(): void {
    const updates = new Map<FetchConnection, FetchWindowUpdate[]>();
    for (const lane of this.#toRefill) {
      const { link, topic, partition } = lane.reader;
      if (!this.hasRoom(lane)) continue;
      if (link === undefined) {
        this.#deps.onChange();
        continue;
      }
      const bytes = this.#shareOf(lane) - lane.bytes - link.windowBytes;
      link.windowBytes += bytes;
      if (!updates.has(link.connection)) updates.set(link.connection, []);
      updates.get(link.connection)!.push({ topic, partition, bytes });
    }
    this.#toRefill.clear();
    for (const [connection, ofStream] of updates) connection.raiseWindows(ofStream);
  }
}
