import { Errors } from '../../model/errors.ts';
import type { LeaderEpoch, Offset, TopicId } from '../../model/ids.ts';
import type { Isolation, Partition, PartitionOffsets } from '../../replication/partition.ts';
import type { NearbyClaim } from '../../replication/partition-lookup.ts';
import type { FetchResult, FetchSelection, PartitionFetchRequest } from './fetch-once.ts';
import type { PartitionEnd } from './fetch-wait.ts';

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
  /** The result of the last lookup, while its inputs are unchanged. */
  replica: Partition | null;
  replicaEpoch: LeaderEpoch | null;
}

const NO_ID = new Uint8Array(0);
const keyOf = ({ topic, partition }: SessionPartition): string => `${partition}/${topic}`;

/**
 * The partitions of one of Kafka's fetch sessions (KIP-227). It decides which of them a fetch must
 * read, and which its response must have. Between requests no partition refers to it.
 */
export class IncrementalFetch {
  readonly usesIds: boolean;
  /** In the order of reading. */
  readonly #entries = new Map<string, Entry>();
  #lookupInputs: readonly unknown[] = [];
  #selected: Entry[] = [];

  constructor(usesIds: boolean) {
    this.usesIds = usesIds;
  }

  get size(): number {
    return this.#entries.size;
  }

  update(positions: readonly SessionPosition[], forgotten: readonly SessionPartition[]): void {
    for (const position of positions) {
      const key = keyOf(position);
      const reported = this.#entries.get(key)?.reported ?? null;
      this.#entries.set(key, { position, reported, replica: null, replicaEpoch: null });
    }
    for (const each of forgotten) this.#entries.delete(keyOf(each));
  }

  /** Leaves out the partitions whose read would tell the client nothing new. */
  select(reader: SessionReader): FetchSelection {
    const { isolation } = reader;
    const inputs = [...reader.lookupInputs(), reader.nearby?.rack];
    const isSame = inputs.every((input, at) => input === this.#lookupInputs[at]);
    this.#lookupInputs = inputs;
    const selected: Entry[] = [];
    const idle: PartitionEnd[] = [];
    for (const entry of this.#entries.values()) {
      if (isSame && isIdle(entry, isolation)) {
        const nextOffset = entry.position.offset as Offset;
        idle.push({ partition: entry.replica!, nextOffset, isolation });
      } else {
        entry.replica = null;
        selected.push(entry);
      }
    }
    this.#selected = selected;
    return {
      requests: selected.map(({ position }) => this.#requestOf(position, reader)),
      idle,
      onRead(at, replica) {
        selected[at]!.replica = replica;
        selected[at]!.replicaEpoch = replica.readableEpoch;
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
        this.#entries.delete(keyOf(position));
        this.#entries.set(keyOf(position), entry);
      } else if (areEqual(reported, entry.reported)) {
        result.release?.();
        return [];
      }
      return { ...position, result };
    });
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

const isIdle = ({ position, reported, replica, replicaEpoch }: Entry, isolation: Isolation) =>
  replica !== null &&
  replicaEpoch !== null &&
  replica.readableEpoch === replicaEpoch &&
  replica.readableEnd(isolation) === position.offset &&
  areEqual(reported, replica.offsets);

const areEqual = (a: PartitionOffsets | null, b: PartitionOffsets | null): boolean =>
  a !== null &&
  b !== null &&
  a.highWatermark === b.highWatermark &&
  a.lastStableOffset === b.lastStableOffset &&
  a.logStartOffset === b.logStartOffset;
