import { Errors } from '../../../base/model/errors.ts';
import type { Offset, TopicId } from '../../../base/model/ids.ts';
import type { Isolation, Partition, PartitionOffsets } from '../../replication/partition.ts';
import type { NearbyClaim } from '../../replication/partition-lookup.ts';
import type { FetchResult, FetchSelection, PartitionFetchRequest } from './fetch-once.ts';
import type { FetchWait, PartitionEnd } from './fetch-wait.ts';

export interface SessionPartition {
  /** The topic's id in a session that uses ids, else its name. */
  readonly topic: string;
  readonly partition: number;
}

/** What a client wants of a partition, until it says otherwise. */
export interface SessionPosition extends SessionPartition {
  readonly leaderEpoch: number;
  readonly offset: number;
  readonly maxBytes: number;
}

export interface SessionResult extends SessionPosition {
  readonly result: FetchResult;
}

/** The sender of one request, and what the broker knows while it serves it. */
export interface SessionReader {
  readonly isolation: Isolation;
  readonly nearby: Omit<NearbyClaim, 'offset'> | undefined;
  /** Empty if there is no such topic. */
  nameOf(id: TopicId): string;
  /** All that decides whether the reader gets a partition, to be compared by identity. */
  lookupInputs(): readonly unknown[];
}

interface Entry {
  position: SessionPosition;
  /** What the client was last told; null if the next response must have the partition. */
  reported: PartitionOffsets | null;
  /** The replica that has served the last read. */
  replica: Partition | null;
  /** Set while the partition is idle. */
  unwatch: (() => void) | null;
}

const NO_ID = new Uint8Array(0);
const keyOf = ({ topic, partition }: SessionPartition): string => `${partition}/${topic}`;

/**
 * The partitions of one of Kafka's fetch sessions (KIP-227). It decides which of them a fetch must
 * read, and which its response must have. A partition is idle while the client is at its end and
 * knows its offsets. It then costs a fetch nothing.
 */
export class IncrementalFetch {
  readonly usesIds: boolean;
  readonly #entries = new Map<string, Entry>();
  /** Those that are not idle, in the order of reading. */
  readonly #due = new Set<Entry>();
  #lookupInputs: readonly unknown[] = [];
  #isolation: Isolation = 'read_uncommitted';
  #selected: Entry[] = [];
  /** Is told of the idle partitions that change after the last selection. */
  #wait: Pick<FetchWait, 'add'> | undefined;
  #isClosed = false;

  constructor(usesIds: boolean) {
    this.usesIds = usesIds;
  }

  get size(): number {
    return this.#entries.size;
  }

  update(positions: readonly SessionPosition[], forgotten: readonly SessionPartition[]): void {
    for (const position of positions) {
      const key = keyOf(position);
      const entry = this.#entries.get(key) ?? {
        position,
        reported: null,
        replica: null,
        unwatch: null,
      };
      entry.position = position;
      this.#entries.set(key, entry);
      this.#wake(entry);
    }
    for (const key of forgotten.map(keyOf)) {
      const entry = this.#entries.get(key);
      if (entry === undefined) continue;
      entry.unwatch?.();
      this.#due.delete(entry);
      this.#entries.delete(key);
    }
  }

  /** Stops watching the partitions. A fetch that has begun can still finish. */
  close(): void {
    this.#isClosed = true;
    this.#wakeAll();
  }

  /** Leaves out the partitions whose read would tell the client nothing new. */
  select(reader: SessionReader): FetchSelection {
    const inputs = [...reader.lookupInputs(), reader.nearby?.rack, reader.isolation];
    if (inputs.some((input, at) => input !== this.#lookupInputs[at])) this.#wakeAll();
    this.#lookupInputs = inputs;
    this.#isolation = reader.isolation;
    const selected = [...this.#due];
    this.#selected = selected;
    // Partitions may change during the reads, before the fetch begins to wait.
    const early: (PartitionEnd | null)[] = [];
    this.#wait = { add: (end) => early.push(end) };
    const watchIdle: FetchSelection['watchIdle'] = (wait) => {
      this.#wait = wait;
      for (const end of early) wait.add(end);
    };
    return {
      requests: selected.map(({ position }) => this.#requestOf(position, reader)),
      watchIdle: selected.length < this.size ? watchIdle : undefined,
      onRead(at, replica) {
        selected[at]!.replica = replica;
      },
    };
  }

  /** Takes the results of the last selection, and returns those that the client must get. */
  report(results: readonly FetchResult[]): SessionResult[] {
    return results.flatMap((result, at) => {
      const entry = this.#selected[at]!;
      const { position, reported } = entry;
      const isServed = result.error === Errors.NONE && result.nearbyId === undefined;
      entry.reported = isServed ? result.offsets : null;
      if (result.bytes > 0) {
        // It is read last next time, so that it cannot use up `maxBytes` again and again.
        this.#due.delete(entry);
        this.#due.add(entry);
      }
      this.#parkIfIdle(entry);
      if (result.bytes === 0 && areEqual(reported, entry.reported)) {
        result.release?.();
        return [];
      }
      return { ...position, result };
    });
  }

  #parkIfIdle(entry: Entry): void {
    const { replica, position, reported } = entry;
    const isolation = this.#isolation;
    entry.replica = null;
    if (this.#isClosed || replica === null) return;
    const isAtEnd = replica.readableEnd(isolation) === position.offset;
    if (!isAtEnd || !areEqual(reported, replica.offsets)) return;
    this.#due.delete(entry);
    entry.unwatch = replica.whenChanged((error) => {
      this.#wake(entry);
      const end = { partition: replica, nextOffset: position.offset as Offset, isolation };
      this.#wait?.add(error === null ? end : null);
    });
  }

  #wake(entry: Entry): void {
    entry.unwatch?.();
    entry.unwatch = null;
    this.#due.add(entry);
  }

  #wakeAll(): void {
    for (const entry of this.#entries.values()) this.#wake(entry);
  }

  #requestOf(position: SessionPosition, { nearby, nameOf }: SessionReader): PartitionFetchRequest {
    const { topic, partition, leaderEpoch, offset, maxBytes } = position;
    return {
      // The name of an id may be unknown at first, and changes if the topic is undeleted.
      topic: this.usesIds ? nameOf(topic as TopicId) : topic,
      partition,
      topicId: this.usesIds ? Buffer.from(topic, 'base64url') : NO_ID,
      leaderEpoch,
      offset,
      maxBytes,
      nearby: nearby && { ...nearby, offset },
    };
  }
}

const areEqual = (a: PartitionOffsets | null, b: PartitionOffsets | null): boolean =>
  a !== null &&
  b !== null &&
  a.highWatermark === b.highWatermark &&
  a.lastStableOffset === b.lastStableOffset &&
  a.logStartOffset === b.logStartOffset;
