import { partitionForKey } from '../../../base/codec/murmur2.ts';
import { delay } from '../../../base/env/abortable.ts';
import type { Clock, Timers } from '../../../base/env/ports.ts';
import { movedText } from '../../../base/model/cutover.ts';
import { ApiError, Errors, type ProtocolError } from '../../../base/model/errors.ts';
import {
  NO_LEADER_EPOCH,
  type Offset,
  offsetAfter,
  partitionName,
} from '../../../base/model/ids.ts';
import { errorOf, type Refusal, refuse } from '../../../base/model/refusal.ts';
import {
  hasFlag,
  offsetOf,
  type Pointer,
  TOMBSTONE,
} from '../../../core/log/derived/keys/entries.ts';
import type { KeyTables } from '../../../core/log/derived/keys/key-tables.ts';
import { INCOMPLETE_COPY } from '../../../core/log/write/allowed-writes.ts';
import { topicByName } from '../../../core/metadata/image.ts';
import { cutoverOf, movedTo } from '../../../core/metadata/store-copies.ts';
import { MAX_ID_BYTES } from '../../../core/records/append-id.ts';
import type { Partition } from '../../../core/replication/partition.ts';
import type { ReplicaManager } from '../../../core/replication/replica-manager.ts';
import { readAppend } from './stored-records.ts';

/** How long a request waits for an index that still loads. Then its client is told to retry. */
const LOAD_MAX_WAIT_MS = 1_000;
const LOAD_CHECK_MS = 5;

export interface KeyDeps {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly replicas: Pick<ReplicaManager, 'find' | 'image'>;
}

/** The partition that a request is for. */
export interface KeyedClaim {
  readonly topic: string;
  /** Empty for any topic of that name. */
  readonly topicId: string;
  readonly partition: number;
  /** Only the command that fills a store may see a part of a history. */
  readonly mayBeIncomplete?: true;
}

/** Why a key must not be in a partition; null if it belongs there. */
export function checkPlace(
  key: Uint8Array,
  partition: number,
  partitionCount: number,
): Refusal | null {
  const right = partitionCount === 1 ? 0 : partitionForKey(key, partitionCount);
  if (right === partition) return null;
  const detail = `a key of partition ${right} was sent to partition ${partition}; with key.index each key has one partition, as murmur2 chooses it (librdkafka needs partitioner=murmur2_random)`;
  return refuse('INVALID_RECORD', detail);
}

/** @throws ApiError if the id is too long */
export function idBytes(id: string): Uint8Array {
  const bytes = Buffer.from(id);
  if (bytes.length <= MAX_ID_BYTES) return bytes;
  throw new ApiError(
    Errors.INVALID_REQUEST,
    `the id of an append has at most ${MAX_ID_BYTES} bytes, not ${bytes.length}`,
  );
}

/**
 * A partition with a key index that this broker leads, as one request sees it. The constructor and
 * all methods throw `ApiError`.
 */
export class KeyedPartition {
  readonly partition: Partition;
  readonly isTable: boolean;
  /** The topic is an ordinary one: its keys have no versions, and may be in any partition. */
  readonly isLookup: boolean;
  readonly deadlineMs: number;
  /** The deduplication window; 0 for none. */
  readonly windowMs: number;
  readonly partitionCount: number;
  readonly #deps: KeyDeps;

  /** @param keys all keys that the request names */
  constructor(deps: KeyDeps, claim: KeyedClaim, keys: Iterable<Uint8Array>, timeoutMs: number) {
    const { topic, partition } = claim;
    const topicId = bytesOfId(claim.topicId);
    const found = deps.replicas.find({ topic, partition, topicId, leaderEpoch: NO_LEADER_EPOCH });
    if ('refusal' in found) throw new ApiError(found.refusal.error, found.refusal.detail);
    const { keyIndex = 'none' } = found.partition.log.config;
    if (keyIndex === 'none') {
      const detail = `topic ${topic} has no key index; create a topic with key.index=events or key.index=table, or set key.index=lookup to find records`;
      throw new ApiError(Errors.INVALID_REQUEST, detail);
    }
    if (found.partition.log.config.isIncompleteCopy && !claim.mayBeIncomplete)
      throw errorOf(INCOMPLETE_COPY);
    this.partitionCount = topicByName(deps.replicas.image, topic)!.partitions.length;
    this.partition = found.partition;
    this.isLookup = keyIndex === 'lookup';
    this.isTable = keyIndex === 'table';
    this.deadlineMs = deps.clock.monotonicMs() + timeoutMs;
    this.windowMs = found.partition.log.config.deduplicationWindowMs ?? 0;
    this.#deps = deps;
    if (!this.isLookup) for (const key of keys) this.requirePlace(key);
  }

  requirePlace(key: Uint8Array): void {
    const misplaced = checkPlace(key, this.partition.topicPartition.partition, this.partitionCount);
    if (misplaced !== null) throw errorOf(misplaced);
  }

  /** A store that has moved lacks the events and the erasures of its copy. */
  requireCurrent(): void {
    const { image } = this.#deps.replicas;
    const { topicId, topicPartition } = this.partition;
    const copy = movedTo(image, image.topics.get(topicId));
    if (copy) throw new ApiError(Errors.POLICY_VIOLATION, movedText(topicPartition.topic, copy));
  }

  /** Whether no event has had this version. Only a confirmed leader knows that for sure. */
  isForeign(version: number): boolean {
    const { topicId, log } = this.partition;
    const cutover = cutoverOf(this.#deps.replicas.image.topics.get(topicId));
    const sourceEnds = typeof cutover === 'object' ? cutover.sourceEnds : [];
    return version >= log.logEndOffset || sourceEnds.some((end) => version < end);
  }

  get name(): string {
    return partitionName(this.partition.topicPartition);
  }

  /** The tables of the index, if they have all records of the log at this moment. */
  get currentTables(): KeyTables | undefined {
    const { refusal, log } = this.partition;
    if (refusal !== null) throw new ApiError(asMoved(refusal));
    return log.keyIndex?.current;
  }

  /**
   * Waits a moment for an index that still loads. A loop that repeats a look-up calls this each
   * time.
   */
  async tables(): Promise<KeyTables> {
    const { clock, timers } = this.#deps;
    const nowMs = clock.monotonicMs();
    if (nowMs > this.deadlineMs) throw new ApiError(Errors.REQUEST_TIMED_OUT);
    for (;;) {
      const tables = this.currentTables;
      if (tables !== undefined) return tables;
      if (clock.monotonicMs() > nowMs + LOAD_MAX_WAIT_MS) break;
      await delay(LOAD_CHECK_MS, timers);
    }
    throw new ApiError(Errors.KEY_INDEX_LOADING, `the key index of ${this.name} is being loaded`);
  }

  /** The version of a key whose newest entry this is. */
  versionOf(pointer: Pointer | undefined = -1): Offset | undefined {
    return pointer < 0 || (this.isTable && hasFlag(pointer, TOMBSTONE))
      ? undefined
      : offsetOf(pointer);
  }

  /**
   * Whether the id of the append at an offset still counts; undefined if the look-up has to be
   * repeated. A rebuilt index lacks the ids of erased events. So such an id counts only while no
   * replica may remove its record, which covers the repeats of its own client.
   */
  async remembers(
    tables: KeyTables,
    firstKey: Uint8Array,
    at: Offset,
  ): Promise<boolean | undefined> {
    if (this.isTable) return true;
    const markers = (await tables.lookUp([tables.hashOfMarker(tables.hashOfKey(firstKey))]))();
    if (markers === undefined) return undefined;
    if (offsetOf(markers[0]!) <= at) return true;
    await this.committed(at);
    const [first] = (await readAppend(this.partition, at, 1)).records;
    const oldestMs = this.#deps.clock.wallMs() - this.partition.log.config.minCompactionLagMs;
    return first?.offset === at && first.timestampMs > oldestMs;
  }

  /** Resolves when all in-sync replicas have the record at this offset. */
  committed(at: Offset): Promise<void> {
    return new Promise((resolve, reject) => this.whenCommitted(at, resolve, reject));
  }

  /** Like `committed`, without a promise. */
  whenCommitted(at: Offset, resolve: () => void, reject: (error: ApiError) => void): void {
    const settle = (error: ProtocolError | null): void => {
      if (error === null) resolve();
      else
        reject(
          new ApiError(
            asMoved(error),
            `${this.name} is not known to have committed offset ${at}: ${error.message}`,
          ),
        );
    };
    const { deadlineMs } = this;
    this.partition.whenSafe('all', { offset: offsetAfter(at, 1), deadlineMs, settle });
  }

  /**
   * Resolves if no other broker has committed a record before this call. A leader may be deposed
   * without knowing.
   */
  async confirm(): Promise<void> {
    const { leader } = this.partition;
    if (leader?.knowsSafeRecords === false) {
      // Nothing is committed until a replica is back. Reads that waited for that would hold up all
      // others of their stream.
      if (!leader.inSync.hasMinInSync) {
        const detail = `the new leader of ${this.name} has too few replicas in sync to know what is committed`;
        throw new ApiError(Errors.LEADER_NOT_AVAILABLE, detail);
      }
      await this.committed(offsetAfter(leader.epochStartOffset, -1));
    }
    if (this.partition.leader === leader && (await this.partition.isConfirmedLeader())) return;
    throw new ApiError(
      Errors.NOT_LEADER_OR_FOLLOWER,
      `the broker cannot confirm that it still leads ${this.name}`,
    );
  }
}

let lastId = { text: '', bytes: Buffer.alloc(0) };

/** Hot path: most requests name the topic of the one before. */
function bytesOfId(text: string): Uint8Array {
  if (text !== lastId.text) lastId = { text, bytes: Buffer.from(text, 'base64url') };
  return lastId.bytes;
}

/** UNKNOWN_TOPIC_OR_PARTITION would tell a client that nothing was stored. */
const asMoved = (error: ProtocolError): ProtocolError =>
  error === Errors.UNKNOWN_TOPIC_OR_PARTITION ? Errors.NOT_LEADER_OR_FOLLOWER : error;
