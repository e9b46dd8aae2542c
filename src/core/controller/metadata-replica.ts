import { orAbort } from '../../base/env/abortable.ts';
import { ApiError, Errors } from '../../base/model/errors.ts';
import type { LeaderEpoch, NodeId } from '../../base/model/ids.ts';
import {
  type CommitListener,
  CoordinatorRuntime,
  type Shard,
} from '../coordinator/coordinator-runtime.ts';
import type { ShardLog } from '../coordinator/shard-log.ts';
import { bootstrapRecords } from '../metadata/bootstrap-records.ts';
import {
  emptyImage,
  imageRecords,
  type MetadataImage,
  replay,
  replayAll,
} from '../metadata/image.ts';
import { decodeMetadataRecord, encodeMetadataRecord } from '../metadata/metadata-record-codec.ts';
import type { MetadataRecord } from '../metadata/metadata-records.ts';
import { hasDiverged } from '../metadata/other-history.ts';
import type { MetadataMachine } from '../quorum/metadata-quorum.ts';
import type { LogChecksums, SnapshotSource } from '../quorum/quorum-driver.ts';
import { decodeRecords } from '../quorum/quorum-entry.ts';
import type { Configuration, Member } from '../raft/configuration.ts';
import type { RoleName } from '../raft/effects.ts';
import type { Entry, SnapshotMeta } from '../raft/entry.ts';
import { logChecksums } from './log-checksums.ts';

/** The most requests that wait for a commit. Further ones are answered with BROKER_OVERLOADED. */
const MAX_WAITING = 10_000;

/** Changes the metadata while this node leads. */
export type MetadataRuntime = CoordinatorRuntime<MetadataImage, MetadataRecord>;

/** The id of a new cluster. It goes into the first record of the log. */
export interface ClusterIdentity {
  readonly clusterId: string;
  /** The data directory of the node that writes the record. */
  readonly directoryId: string;
}

const shard: Shard<MetadataImage, MetadataRecord> = {
  replay,
  replayAll,
  encode: encodeMetadataRecord,
  decode: decodeMetadataRecord,
};

/**
 * This node's copy of the cluster's metadata: everything committed that has reached it. The leader
 * also writes metadata here, once it has applied all entries up to its election.
 */
export class MetadataReplica implements MetadataMachine {
  readonly checksums: LogChecksums = logChecksums;
  readonly #log: ShardLog;
  readonly #identity: ClusterIdentity;
  readonly #listeners = new Set<CommitListener<MetadataImage>>();
  readonly #leaderListeners = new Set<() => void>();
  #image: MetadataImage = emptyImage;
  #position = 0;
  readonly #waiting = new Set<{ readonly position: number; resolve(): void }>();
  #role: RoleName = 'follower';
  #leader: Member | null = null;
  #runtime: MetadataRuntime | null = null;
  /**
   * The end of the log at the election of this node. Everything up to here is committed together
   * with the first entry of the new epoch.
   */
  #electedAt = 0;
  #onMembers: (members: Configuration) => void = () => {};
  #voters: readonly NodeId[] = [];
  /** Called when this node becomes the active controller, and when it is no longer. */
  readonly #activeListeners: ((isActive: boolean) => void)[] = [];

  /** @param identity written by a leader that finds no cluster in the log */
  constructor(log: ShardLog, identity: ClusterIdentity) {
    this.#log = log;
    this.#identity = identity;
  }

  /** The committed metadata. */
  get image(): MetadataImage {
    return this.#image;
  }

  /** `null` while this node is not the active controller. */
  get runtime(): MetadataRuntime | null {
    return this.#runtime;
  }

  /** The leader, as far as this node knows. */
  get leaderId(): NodeId | null {
    return this.#leader?.id ?? null;
  }

  /** Calls `listener` for every later change of the image. The returned function removes it. */
  onImage(listener: CommitListener<MetadataImage>): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /**
   * Calls `listener` whenever the leader or its epoch changes, or there is no leader. The returned
   * function removes it.
   */
  onLeader(listener: () => void): () => void {
    this.#leaderListeners.add(listener);
    return () => this.#leaderListeners.delete(listener);
  }

  /** All log entries below this position have been applied. */
  get position(): number {
    return this.#position;
  }

  /**
   * Resolves when the image includes everything below `position`. Rejects with the signal's reason.
   */
  async reached(position: number, signal?: AbortSignal): Promise<void> {
    signal?.throwIfAborted();
    if (position <= this.#position) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    const waiting = { position, resolve };
    this.#waiting.add(waiting);
    await orAbort(promise, signal).finally(() => this.#waiting.delete(waiting));
  }

  /** The committed voters of the metadata quorum. */
  get voters(): readonly NodeId[] {
    return this.#voters;
  }

  /** Sets the one listener for committed changes of the quorum's members. */
  whenMembersChange(listener: (members: Configuration) => void): void {
    this.#onMembers = listener;
  }

  /** Adds a listener for the start and end of this node's time as the active controller. */
  whenActive(listener: (isActive: boolean) => void): void {
    this.#activeListeners.push(listener);
  }

  /** @throws NewerFormatError if a newer version of Varve wrote the entries */
  apply(entries: readonly Entry[]): void {
    const members = entries.findLast((entry) => entry.kind === 'configuration');
    if (members !== undefined) this.#setMembers(members.configuration);
    if (this.#runtime !== null) {
      // The runtime wrote all commands since it began, and has applied them already.
      this.#runtime.committedTo(entries.at(-1)!.index + 1);
      this.#setPosition(entries.at(-1)!.index + 1);
      return;
    }
    let image = this.#image;
    for (const entry of entries) {
      if (entry.kind !== 'command') continue;
      image = replayEncoded(image, decodeRecords(entry.bytes), entry.index);
    }
    this.#setImage(image);
    this.#setPosition(entries.at(-1)!.index + 1);
    if (this.#role === 'leader' && entries.at(-1)!.index >= this.#electedAt) this.#lead();
  }

  /** @throws NewerFormatError if a newer version of Varve wrote the snapshot */
  restore({ last, configuration }: SnapshotMeta, records: readonly Uint8Array[]): void {
    this.#setMembers(configuration);
    this.#setImage(replayEncoded(emptyImage, records, last.index));
    this.#setPosition(last.index + 1);
  }

  hasDiverged({ last }: SnapshotMeta, records: readonly Uint8Array[]): boolean {
    // Raft ignores a snapshot that is older than the image.
    if (last.index < this.#position || this.#image.cluster === null) return false;
    try {
      return hasDiverged(this.#image, replayEncoded(emptyImage, records, last.index));
    } catch {
      // `restore` fails in the same way, and its error says why the node exits.
      return false;
    }
  }

  onRoleChange(role: RoleName, _epoch: LeaderEpoch, leader: Member | null): void {
    this.#role = role;
    this.#leader = leader;
    if (role === 'leader') this.#elected();
    else this.resign();
    for (const listener of this.#leaderListeners) listener();
  }

  snapshot(): SnapshotSource {
    const { image } = this;
    return {
      position: image.position,
      records: () => encodedRecords(image),
    };
  }

  /**
   * Ends this node's time as the active controller. The outcome of uncommitted requests is then
   * unknown here.
   */
  resign(cause?: unknown): void {
    const runtime = this.#runtime;
    if (runtime === null) return;
    this.#runtime = null;
    runtime.retire(cause);
    for (const listener of this.#activeListeners) listener(false);
  }

  #elected(): void {
    const isNewLog = this.#log.nextPosition === FIRST_POSITION + 1;
    // Appended together with the first entry of the epoch, so that both become durable at once.
    if (isNewLog) this.#log.append(this.#firstRecords.map(encodeMetadataRecord));
    this.#electedAt = this.#log.nextPosition - 1;
  }

  #lead(): void {
    const image = this.#image;
    const start = { position: this.#log.nextPosition, state: image };
    this.#runtime = new CoordinatorRuntime(
      { maxWaiting: MAX_WAITING },
      this.#log,
      shard,
      start,
      outcomeUnknownError,
    );
    this.#runtime.onCommitted((_, after) => this.#setImage(after));
    // The first leader may have lost its leadership before its first record reached the others.
    if (image.cluster === null) {
      const bootstrapWrite = this.#runtime.write(() => ({
        records: this.#firstRecords,
        response: null,
      }));
      // If this fails, the next leader does it.
      bootstrapWrite.catch(() => {});
    }
    for (const listener of this.#activeListeners) listener(true);
  }

  get #firstRecords(): MetadataRecord[] {
    return bootstrapRecords(this.#identity.clusterId, this.#identity.directoryId);
  }

  #setMembers(members: Configuration): void {
    this.#voters = members.voters.map(({ id }) => id);
    this.#onMembers(members);
  }

  #setPosition(position: number): void {
    this.#position = position;
    for (const one of this.#waiting) if (one.position <= position) one.resolve();
  }

  #setImage(image: MetadataImage): void {
    const before = this.#image;
    if (image === before) return;
    this.#image = image;
    for (const listener of this.#listeners) listener(before, image);
  }
}

/** The position of the first record of a log, which describes the new cluster. */
const FIRST_POSITION = 1;

/** One record at a time: to encode a large cluster in one step would block the event loop. */
export function* encodedRecords(image: MetadataImage): Generator<Uint8Array> {
  for (const record of imageRecords(image)) yield encodeMetadataRecord(record);
}

/** The image after encoded records, which all count as written at `position`. */
export function replayEncoded(
  image: MetadataImage,
  records: Iterable<Uint8Array>,
  position: number,
): MetadataImage {
  return replayAll(
    image,
    Array.from(records, (record) => decodeMetadataRecord(record)),
    position,
  );
}

/**
 * REQUEST_TIMED_OUT instead of NOT_CONTROLLER: the change may have been made, so callers must not
 * simply repeat it.
 */
const outcomeUnknownError = (cause: unknown): ApiError =>
  new ApiError(
    Errors.REQUEST_TIMED_OUT,
    'this node is no longer the active controller; it is not known whether the change was made',
    { cause },
  );
