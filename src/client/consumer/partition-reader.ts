import type { TopicPartition } from '../../base/model/ids.ts';
import type { FetchConnection } from './fetch-connection.ts';

/** Where a partition is being read. */
export interface ReaderLink {
  readonly connection: FetchConnection;
  /** Responses with another id are from before a seek. */
  readonly correlationId: number;
  /** The newest known epoch when the fetch began. */
  readonly leaderEpoch: number;
  /** Bytes that the broker may still send; below zero after a large batch. */
  windowBytes: number;
}

/** The part of a partition that is to be read. */
export interface ReadRange {
  readonly position: number;
  /** Exclusive. */
  readonly endOffset: number;
}

/** The timestamps from `fromMs` on, and before `untilMs`. */
export interface TimeRange {
  /** -1 for no limit, as a record without a time has that timestamp. */
  readonly fromMs: number;
  readonly untilMs: number;
}

/** The offsets of a batch, and the epoch of the leader that wrote it. */
export interface BatchRange {
  readonly baseOffset: number;
  readonly nextOffset: number;
  readonly leaderEpoch: number;
}

/** How far one partition has been read. Pure. */
export class PartitionReader implements TopicPartition {
  readonly topic: string;
  readonly partition: number;
  /** The topic that was found at the start; another one of the same name is not read. */
  readonly topicId: string;
  #endOffset = Number.POSITIVE_INFINITY;
  #position = 0;
  #fetchOffset = 0;
  #lastEpoch = -1;
  #generation = 0;
  /** From where it began up to here, every offset had a record that was handed out. */
  unbrokenTo = 0;
  /** Records of other times are passed over. Timestamps may be in any order in a log. */
  times: TimeRange | undefined;
  link: ReaderLink | undefined;
  /** False until the start offset is known. Nothing is fetched before. */
  isPlaced = false;
  isPaused = false;
  /** `run` has enough of its records, so it gets no visit. It keeps what is buffered. */
  isBlocked = false;
  /** The reader waits for an offset, or has failed: nothing is fetched. */
  isHalted = false;
  retryAtMs: number = Number.NEGATIVE_INFINITY;
  attempts = 0;
  /** The follower that it is read from, in the rack of the client; undefined for the leader. */
  replicaId: number | undefined;
  /** Consecutive failures to read from a follower. */
  replicaFailures = 0;
  /** When to ask the leader again for a nearby follower. */
  replicaCheckAtMs: number = Number.POSITIVE_INFINITY;

  constructor({ topic, partition }: TopicPartition, topicId: string, range: ReadRange | undefined) {
    this.topic = topic;
    this.partition = partition;
    this.topicId = topicId;
    if (range !== undefined) this.place(range);
  }

  /** Exclusive end of what is to be read. */
  get endOffset(): number {
    return this.#endOffset;
  }

  /** Offset of the next record to hand out. */
  get position(): number {
    return this.#position;
  }

  /** Offset of the next record to fetch: what lies between is here already. */
  get fetchOffset(): number {
    return this.#fetchOffset;
  }

  /** The newest leader epoch of what was fetched since the last move; -1 for none. */
  get lastEpoch(): number {
    return this.#lastEpoch;
  }

  /** Records that were fetched in an older generation are dropped. */
  get generation(): number {
    return this.#generation;
  }

  get isFinished(): boolean {
    return this.#position >= this.endOffset;
  }

  /** The records before the position that the application has yet to begin. */
  get waitingCount(): number {
    return 0;
  }

  /** The application will get no record before this offset, and has finished those that it got. */
  get finishedTo(): number {
    return this.isFinished ? Number.POSITIVE_INFINITY : this.#position;
  }

  /**
   * False for a record that the application has finished before. Only a member of a group knows
   * such records.
   */
  wants(_offset: number): boolean {
    return true;
  }

  /** The records of this batch come next. */
  meetBatch(_batch: BatchRange): void {}

  /** A record goes to the application. */
  handOut(offset: number): void {
    if (offset === this.unbrokenTo) this.unbrokenTo++;
  }

  /** The record cannot be read, and the position stays before it for now. */
  meetUnreadable(_offset: number): void {}

  /** Goes on at `offset`, because the log does not have the position. */
  jumpTo(offset: number): void {
    this.moveTo(offset);
  }

  /** Records below `offset` have been handed out or passed over. A batch may go on beyond the end. */
  advance(offset: number): void {
    const to = Math.min(offset, this.#endOffset);
    if (to > this.#position) this.#position = to;
  }

  /** Records below `offset` are here, the last of them from that leader epoch. */
  fetched(offset: number, leaderEpoch: number): void {
    if (offset > this.#fetchOffset) this.#fetchOffset = offset;
    this.#lastEpoch = Math.max(this.#lastEpoch, leaderEpoch);
    this.attempts = 0;
    if (this.replicaId !== undefined) this.replicaFailures = 0;
  }

  /** What was fetched from `offset` on is dropped. */
  refetchFrom(offset: number, lastEpoch: number): void {
    this.#fetchOffset = offset;
    this.#lastEpoch = lastEpoch;
    this.link = undefined;
  }

  /** The follower does not serve: back to the leader. */
  leaveReplica(): void {
    this.replicaId = undefined;
    this.replicaFailures++;
  }

  /** Sets the range that the leader has reported. A seek may have come first. */
  place({ position, endOffset }: ReadRange): void {
    this.#endOffset = endOffset;
    if (this.isPlaced) return;
    this.#position = position;
    this.#fetchOffset = position;
    this.unbrokenTo = position;
    this.isPlaced = true;
  }

  /** Goes on at `offset`; all that was fetched is dropped. */
  moveTo(offset: number): void {
    this.#position = offset;
    this.#fetchOffset = offset;
    this.#lastEpoch = -1;
    this.#generation++;
    this.link = undefined;
    this.isHalted = false;
    this.retryAtMs = Number.NEGATIVE_INFINITY;
  }

  /** Drops what was fetched and not handed out. */
  rewind(): void {
    const lastEpoch = this.#lastEpoch;
    this.moveTo(this.#position);
    this.#lastEpoch = lastEpoch;
  }
}

/** The readers of a consumer, by topic and partition. */
export class ReaderTable<R extends PartitionReader = PartitionReader> {
  readonly #all: R[] = [];
  readonly #byTopic = new Map<string, (R | undefined)[]>();

  /** In the order in which they were added. */
  get all(): readonly R[] {
    return this.#all;
  }

  get(topic: string, partition: number): R | undefined {
    return this.#byTopic.get(topic)?.[partition];
  }

  remove(reader: R): void {
    this.#all.splice(this.#all.indexOf(reader), 1);
    delete this.#byTopic.get(reader.topic)![reader.partition];
  }

  add(reader: R): void {
    this.#all.push(reader);
    const ofTopic = this.#byTopic.get(reader.topic) ?? [];
    ofTopic[reader.partition] = reader;
    this.#byTopic.set(reader.topic, ofTopic);
  }
}
