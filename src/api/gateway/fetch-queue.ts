import type { Timer, Timers } from '../../base/env/ports.ts';
import type { FetchedPartition } from '../../base/rpc/generated/varve/v1/log.codec.ts';
import type { FetchConnection } from '../../client/consumer/fetch-connection.ts';
import type { FetchControl, Fetcher } from '../../client/consumer/fetcher.ts';
import type { FetchedBatch } from '../../client/consumer/lane.ts';
import type { PartitionReader, ReaderLink } from '../../client/consumer/partition-reader.ts';
import { type NeedsPermit, type ResponsePermit, SMALL_RESPONSE_BYTES } from './response-permit.ts';

/** The most that a request brings, unless one batch is larger. */
const READ_BYTES = 512 * 1024;
const MIN_READ_BYTES = 16 * 1024;
/** Shared by the streams of a session. Three leaders can each send a whole read. */
export const CREDIT_BYTES: number = 3 * READ_BYTES;
/** A leader that hangs holds up the others for so long. */
const RESPONSE_TIMEOUT_MS = 1_000;

const asReadSize = (bytes: number): number =>
  Math.min(READ_BYTES, Math.max(MIN_READ_BYTES, Math.ceil(bytes)));

/** What a session expects until it has seen records. */
export interface FirstFetch {
  readonly limit: number;
  readonly recordBytes: number;
}

interface Announcement {
  readonly connection: FetchConnection;
  readonly reader: PartitionReader | undefined;
  /** The records no longer come once the reader has another link. */
  readonly link: ReaderLink | undefined;
  readonly bytes: number;
}

/**
 * Makes the fetcher of a `Read` or `Consume` session fetch on demand. Leaders send small writes at
 * once, and only announce the rest. A call requests the oldest announcement and waits for its
 * records, so a near leader cannot starve a far one. `RecordCache` drives it.
 */
export class FetchQueue implements FetchControl {
  readonly maxPartitionBytes: number = READ_BYTES;
  readonly #unaskedBytes: number;
  /** The stored size of a record: in each partition's last batch, and in the last of all. */
  readonly #recordBytes = new WeakMap<PartitionReader, number>();
  #lastRecordBytes: number;
  #isRefetching = false;
  readonly #timers: Timers;
  readonly #fetcher: () => Fetcher;
  readonly #onRecords: () => void;
  /** By node id, the oldest first. */
  readonly #announcements = new Map<number, Announcement>();
  /** With their generations. A reader that has moved since is fetching again by itself. */
  readonly #suspended = new Map<PartitionReader, number>();
  #awaited:
    | { readers: Set<PartitionReader>; timer: Timer; ended: PromiseWithResolvers<void> }
    | undefined;
  #lastRequested: { readonly reader: PartitionReader; endOffset: number } | undefined;

  constructor(timers: Timers, fetcher: () => Fetcher, onRecords: () => void, first: FirstFetch) {
    this.#unaskedBytes = Math.min(
      SMALL_RESPONSE_BYTES,
      asReadSize(first.limit * first.recordBytes),
    );
    this.#lastRecordBytes = first.recordBytes;
    this.#timers = timers;
    this.#fetcher = fetcher;
    this.#onRecords = onRecords;
  }

  /** From `expectRefetch` until `endCall`. That call waits for the records, whatever its `wait_ms`. */
  get isRefetching(): boolean {
    return this.#isRefetching;
  }

  /** Records that the caller needs were evicted. */
  expectRefetch(): void {
    this.#isRefetching = true;
  }

  endCall(): void {
    this.#isRefetching = false;
  }

  /** Records that are sent unasked may arrive after the call, and be evicted again and again. */
  get announceAboveBytes(): number {
    return this.isRefetching ? 1 : this.#unaskedBytes;
  }

  /** Set while a leader's response is due. */
  get response(): Promise<void> | undefined {
    return this.#awaited?.ended.promise;
  }

  /** Whether the records of the last request have been handed out. */
  get isConsumed(): boolean {
    const last = this.#lastRequested;
    return (
      last === undefined ||
      last.reader.position >= Math.min(last.endOffset, last.reader.fetchOffset)
    );
  }

  onFetched(
    connection: FetchConnection,
    { announcedBytes: bytes = 0, records }: FetchedPartition,
    reader: PartitionReader | undefined,
  ): void {
    const hasRecords = (records[0]?.length ?? 0) > 0;
    if (bytes > 0) {
      this.#announcements.set(connection.nodeId, { connection, reader, link: reader?.link, bytes });
      this.#fetcher().buffer.wake();
    }
    if (reader !== undefined && this.#awaited?.readers.delete(reader)) {
      if (hasRecords) this.#lastRequested = { reader, endOffset: reader.fetchOffset };
      if (hasRecords || bytes > 0 || this.#awaited.readers.size === 0) this.stopWaiting();
    }
    if (hasRecords) this.#onRecords();
  }

  /** Leaders count stored bytes, which may be a small part of the records' own size. */
  learnSize({ reader, batch }: FetchedBatch): void {
    this.#lastRecordBytes = batch.sizeInBytes / batch.recordCount;
    this.#recordBytes.set(reader, this.#lastRecordBytes);
  }

  /** Requests about `limit` records of the oldest announcement, unless a response is due. */
  requestNext(permit: ResponsePermit, limit: number): NeedsPermit | undefined {
    if (this.#awaited !== undefined) return undefined;
    this.#resume();
    for (const [nodeId, { connection, reader, link, bytes }] of this.#announcements) {
      const isCurrent = reader !== undefined && reader.link === link;
      // More may have been written since the announcement.
      const neededBytes = Math.max(bytes, READ_BYTES);
      if (isCurrent && !permit.tryTake(neededBytes)) return { neededBytes };
      this.#announcements.delete(nodeId);
      const recordBytes = (reader && this.#recordBytes.get(reader)) ?? this.#lastRecordBytes;
      // Also an outdated announcement holds up its stream until then. After an eviction only one
      // partition is fetched, as those behind it might be evicted unread every time.
      connection.sendAnnounced(this.#isRefetching ? 0 : asReadSize(limit * recordBytes));
      if (!isCurrent) continue;
      this.waitFor([reader]);
      break;
    }
    return undefined;
  }

  /** Requests nothing until one of these readers has records, or all have none. */
  waitFor(readers: readonly PartitionReader[]): void {
    const timer = this.#timers.after(RESPONSE_TIMEOUT_MS, () => this.stopWaiting());
    this.#awaited = { readers: new Set(readers), timer, ended: Promise.withResolvers() };
  }

  stopWaiting(): void {
    this.#awaited?.timer.cancel();
    this.#awaited?.ended.resolve();
    this.#awaited = undefined;
    this.#fetcher().buffer.wake();
  }

  /** Drops what was fetched of these readers, and fetches none of them until `requestNext`. */
  suspend(readers: Iterable<PartitionReader>): void {
    for (const reader of readers) {
      this.#fetcher().stop(reader);
      reader.isHalted = true;
      this.#suspended.set(reader, reader.generation);
    }
  }

  #resume(): void {
    for (const [reader, generation] of this.#suspended) {
      if (reader.generation === generation) reader.isHalted = false;
      this.#fetcher().wake();
    }
    this.#suspended.clear();
  }
}
