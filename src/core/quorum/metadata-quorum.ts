import type { PauseStats } from '../../base/env/pause-watch.ts';
import type { Env } from '../../base/env/ports.ts';
import { assert } from '../../base/model/assert.ts';
import { ApiError, Errors } from '../../base/model/errors.ts';
import type { Logger } from '../../base/telemetry/logger.ts';
import type { ShardLog } from '../coordinator/shard-log.ts';
import type { Configuration, Member, MembershipChange } from '../raft/configuration.ts';
import { memberOf, NO_CONFIGURATION, sameMember } from '../raft/configuration.ts';
import type { RefusalReason } from '../raft/effects.ts';
import type { Entry } from '../raft/entry.ts';
import type { RaftMessage } from '../raft/messages.ts';
import type { RaftStatus } from '../raft/raft-node.ts';
import { DEFAULT_TIMING, type QuorumTiming, type RaftLimits, raftTiming } from './quorum-config.ts';
import {
  type PeerNetwork,
  QuorumDriver,
  type SnapshotSource,
  type StateMachine,
  type TransferOutcome,
} from './quorum-driver.ts';
import { decodeRecords, encodeRecords } from './quorum-entry.ts';
import { DamagedMetadataError } from './storage/damaged-metadata-error.ts';
import type { LoadedMetadata } from './storage/metadata-store.ts';
import { RaftStorage, startState } from './storage/raft-storage.ts';

/** Most bytes of records in one entry. */
const MAX_ENTRY_BYTES = 32 * 1024 * 1024;

export interface QuorumOptions {
  readonly dataDirectory: string;
  /** After this many new entries, a snapshot replaces them. */
  readonly snapshotIntervalEntries: number;
  readonly timing?: QuorumTiming;
  /** Stretches the election timeout. */
  readonly pauseStats?: PauseStats | undefined;
  /** These replace the defaults of Raft. */
  readonly limits?: RaftLimits;
  /** The metadata can no longer be stored or read, and the process has to end. Called once. */
  onFatal(error: unknown): void;
}

/** The state machine that the metadata log is replayed into, and that snapshots are made from. */
export interface MetadataMachine extends StateMachine {
  snapshot(): SnapshotSource;
}

/** The network of a node that is alone in its cluster. */
export const NO_PEERS: PeerNetwork = {
  send: () => assert(false, 'the only member has nobody to write to'),
};

/**
 * This node's end of the replicated metadata log. A data directory is opened, begun once in its
 * life, and started. From then on the quorum tells the machine what is committed and who leads.
 */
export class MetadataQuorum implements ShardLog {
  readonly #options: QuorumOptions;
  readonly #env: Env;
  readonly #logger: Logger;
  readonly #storage: RaftStorage;
  #loaded: LoadedMetadata | undefined;
  /** Missing until `start`. */
  #driver: QuorumDriver | undefined;

  /** Use `open` instead. */
  constructor(
    options: QuorumOptions,
    env: Env,
    logger: Logger,
    opened: { readonly storage: RaftStorage; readonly loaded: LoadedMetadata | undefined },
  ) {
    this.#options = options;
    this.#env = env;
    this.#logger = logger;
    this.#storage = opened.storage;
    this.#loaded = opened.loaded;
  }

  /**
   * Opens the metadata of a data directory. An empty one needs `begin` before `start`.
   *
   * @throws StoreLockedError if another process uses the data directory
   * @throws DamagedMetadataError if the disk has lost or changed something
   * @throws NewerFormatError if a newer version of Varve has written it
   */
  static async open(options: QuorumOptions, env: Env, logger: Logger): Promise<MetadataQuorum> {
    const opened = await RaftStorage.open(env, options.dataDirectory);
    return new MetadataQuorum(options, env, logger, opened);
  }

  /** True if the directory already belongs to a cluster, and so must not begin again. */
  get isBegun(): boolean {
    return this.#loaded !== undefined;
  }

  /** The storage of the log, for forming and joining a cluster before `start`. */
  get storage(): RaftStorage {
    return this.#storage;
  }

  /**
   * Makes this empty directory part of a cluster: a new one of these members, or, with `null`, an
   * existing one that will send its log. This is durable together with the first write.
   */
  async begin(configuration: Configuration | null): Promise<void> {
    assert(!this.isBegun, 'a directory becomes part of a cluster once');
    await this.#storage.begin(configuration);
  }

  /**
   * Starts to take part, in the role that the log gives this node. The only voter leads at once.
   *
   * @throws DamagedMetadataError if the stored state knows this node with another directory id
   */
  start(self: Member, network: PeerNetwork, machine: MetadataMachine): void {
    assert(this.#driver === undefined, 'a node starts once');
    this.#checkIsSelf(self);
    const { snapshotIntervalEntries, onFatal, timing = DEFAULT_TIMING, limits } = this.#options;
    const { tickMs, raft } = raftTiming(timing);
    const driver = new QuorumDriver(
      {
        self,
        tickMs,
        pauseStats: this.#options.pauseStats,
        raft: { ...raft, ...limits },
        snapshotIntervalEntries,
        onFatal,
      },
      startState(this.#storage, this.#loaded),
      { ...this.#env, logger: this.#logger, storage: this.#storage, network, machine },
    );
    this.#loaded = undefined;
    this.#driver = driver;
    driver.provideSnapshots(() => machine.snapshot());
    driver.start();
  }

  /** The newest members in the log when the directory was opened. Only before `start`. */
  get storedMembers(): Configuration {
    const { snapshot, entries } = startState(this.#storage, this.#loaded);
    const newest = entries.findLast((entry) => entry.kind === 'configuration');
    return newest?.configuration ?? snapshot?.configuration ?? NO_CONFIGURATION;
  }

  /**
   * The records in the directory when it was opened, oldest first. Some may never have been
   * committed. Only before `start`.
   */
  *storedRecords(): Generator<Uint8Array> {
    if (this.#loaded === undefined) return;
    yield* this.#loaded.records;
    for (const entry of this.#loaded.entries) {
      if (entry.kind === 'command') yield* decodeRecords(entry.bytes);
    }
  }

  get status(): RaftStatus {
    return this.#started.status;
  }

  /** The machine has applied everything up to here. */
  get appliedIndex(): number {
    return this.#started.appliedIndex;
  }

  get lastIndex(): number {
    return this.#started.lastIndex;
  }

  entryAt(index: number): Entry | undefined {
    return this.#started.entryAt(index);
  }

  get nextPosition(): number {
    return this.#started.lastIndex + 1;
  }

  append(records: readonly Uint8Array[]): number {
    const bytes = records.reduce((sum, record) => sum + record.length, 0);
    if (bytes > MAX_ENTRY_BYTES) {
      const detail = `one change of the metadata takes ${bytes} bytes, at most ${MAX_ENTRY_BYTES} are possible`;
      throw new ApiError(Errors.REQUEST_TOO_LARGE, detail);
    }
    return this.#started.propose(encodeRecords(records)).index + 1;
  }

  /**
   * Resolves with a position. A machine that has applied everything below it may answer any request
   * that came before this call.
   */
  async read(): Promise<number> {
    return (await this.#running().read()) + 1;
  }

  /** See `RaftNode.isFollowed`. */
  get isFollowed(): boolean {
    return this.#driver?.isFollowed === true;
  }

  /** A message of a peer has arrived. The network guarantees its sender and its addressee. */
  received(from: Member, to: Member, message: RaftMessage): void {
    this.#driver?.received(from, to, message);
  }

  unreachable(peer: Member): void {
    this.#driver?.unreachable(peer);
  }

  reachable(peer: Member): void {
    this.#driver?.reachable(peer);
  }

  gone(peer: Member): void {
    this.#driver?.gone(peer);
  }

  /** See `RaftNode.hurry`. */
  hurry(): void {
    this.#started.hurry();
  }

  /** See `QuorumDriver.changeMembership`. */
  async changeMembership(change: MembershipChange): Promise<RefusalReason | null> {
    return await this.#running().changeMembership(change);
  }

  /** See `QuorumDriver.transferLeadership`. */
  async transferLeadership(to: Member): Promise<TransferOutcome> {
    return await this.#running().transferLeadership(to);
  }

  /** Stores what was appended, refuses new requests, and releases the data directory. */
  async close(): Promise<void> {
    await (this.#driver ?? this.#storage).close();
  }

  /** The driver, for requests that may also come before `start`. */
  #running(): QuorumDriver {
    if (this.#driver !== undefined) return this.#driver;
    throw new ApiError(Errors.NOT_CONTROLLER, 'this node is not part of a cluster yet');
  }

  get #started(): QuorumDriver {
    assert(this.#driver !== undefined, 'a node takes part when it is started');
    return this.#driver;
  }

  /**
   * A node with another directory id has lost the votes of the old one. Only the members at index 0
   * and the node's own vote prove that. The rest of the log does not: a node that replaces one
   * whose disk is gone first receives the old members.
   */
  #checkIsSelf(self: Member): void {
    const { hardState, snapshot } = startState(this.#storage, this.#loaded);
    const formed = snapshot?.last.index === 0 ? snapshot.configuration : NO_CONFIGURATION;
    const { votedFor } = hardState;
    const ownVote = votedFor?.id === self.id ? votedFor : null;
    const known = memberOf(formed, self.id) ?? ownVote;
    if (known === null || sameMember(known, self)) return;
    const what = `its log knows node ${self.id} with data directory ${known.directoryId}, and this one is ${self.directoryId}`;
    throw new DamagedMetadataError(this.#options.dataDirectory, what);
  }
}
