import type { FileSystem, KeyValueStores } from '../../../base/env/ports.ts';
import { assert } from '../../../base/model/assert.ts';
import { type LeaderEpoch, leaderEpoch } from '../../../base/model/ids.ts';
import { type Configuration, sameMember } from '../../raft/configuration.ts';
import type { Entry, HardState, Position, SnapshotMeta, StoredState } from '../../raft/entry.ts';
import { encodeSnapshot, lastIndexOfChunk } from '../peers/snapshot-chunks.ts';
import {
  type CompleteSnapshot,
  type StreamPiece,
  sliceOfStream,
} from '../peers/snapshot-stream.ts';
import type { LinkedEntry } from '../quorum-entry.ts';
import { DamagedMetadataError } from './damaged-metadata-error.ts';
import { INITIAL_HARD_STATE, type StoredHardState } from './hard-state.ts';
import { HardStateFile } from './hard-state-file.ts';
import { type LoadedMetadata, MetadataStore, type StoreChange } from './metadata-store.ts';

/**
 * Changes that become durable together, in this order: hard state, truncation, entries. A snapshot
 * replaces the whole log.
 */
export interface StorageBatch {
  readonly hardState: HardState | null;
  readonly truncateFrom: number | null;
  readonly entries: readonly Entry[];
  readonly snapshot: CompleteSnapshot | null;
}

/** The state that a node starts with. */
export interface StartState extends StoredState {
  /** The state in `snapshot`. */
  readonly records: readonly Uint8Array[];
}

type Ports = { readonly files: FileSystem; readonly stores: KeyValueStores };

/**
 * Raft's state on the disk: the store, and beside it the file `hard-state`. The file is written
 * after every batch of the store, so it knows how far the store has to reach. Writes must come one
 * at a time.
 *
 * Every loss is noticed, and no truncation is taken for one. Every batch carries a hard state with
 * the number of the batch, one more than the one before. The file has the hard state of the last
 * batch that is durable. So:
 *
 * - If the last batches are lost, the number in the store is behind that in the file. Nothing else
 *   can cause that, as the file is written after the store's sync. A new leader's truncation lowers
 *   the last index, but raises the number like any batch.
 * - If batches in the middle are lost, the last one is still there. Its hard state names the last
 *   entry (index and epoch), and each entry names the epoch of its predecessor, down to the
 *   snapshot. An index and an epoch identify one entry in all logs, so a log that passes this check
 *   is the one that the last batch saw. Entries that a lost batch wrote would be missing, and those
 *   that it truncated or replaced would have another epoch. A lost vote or epoch does no harm, as
 *   the last batch carries the newest.
 * - Only a snapshot that this node has made itself is neither synced nor part of this check. If it
 *   is lost, the entries that it replaced are back, and say the same.
 *
 * When a process ends, the file may be behind the store. That is allowed, but the batches in
 * between may be only in the page cache, so they are stored again before the node relies on them
 * (`changedFrom`).
 */
export class RaftStorage {
  readonly #files: FileSystem;
  readonly #dataDirectory: string;
  readonly #store: MetadataStore;
  /** `undefined` on an empty directory until `begin`. */
  #file: HardStateFile | undefined;
  #hardState: StoredHardState = INITIAL_HARD_STATE;
  #snapshot: SnapshotMeta | null = null;
  /** The size of each chunk of the snapshot. */
  #chunkBytes: readonly number[] = [];
  /**
   * The epochs of the entries by index, from the last one in the snapshot to the end of the log.
   */
  #epochs = new Map<number, LeaderEpoch>([[0, leaderEpoch(0)]]);
  /** The description of the snapshot is not in the store yet, and goes into the next batch. */
  #isMetaDue = false;

  constructor(files: FileSystem, dataDirectory: string, store: MetadataStore) {
    this.#files = files;
    this.#dataDirectory = dataDirectory;
    this.#store = store;
  }

  /**
   * Opens and checks the stored state, and makes all of it durable. Refuses a damaged state, and
   * changes nothing then.
   *
   * @throws StoreLockedError if another process uses the data directory
   * @throws DamagedMetadataError if the disk has lost or changed something
   * @throws NewerFormatError if a newer version of Varve has written it
   */
  static async open(
    ports: Ports,
    dataDirectory: string,
  ): Promise<{ readonly storage: RaftStorage; readonly loaded: LoadedMetadata | undefined }> {
    const store = await MetadataStore.open(ports.stores, dataDirectory);
    const storage = new RaftStorage(ports.files, dataDirectory, store);
    try {
      return { storage, loaded: await storage.#recover() };
    } catch (error) {
      // The first error says more than one from closing.
      await storage.close().catch(() => {});
      throw error;
    }
  }

  /** The hard state that `write` or `begin` has made durable, or `open` has found. */
  get hardState(): StoredHardState {
    return this.#hardState;
  }

  /** The newest stored snapshot; at index 0 the empty state of a new cluster. */
  get snapshot(): SnapshotMeta | null {
    return this.#snapshot;
  }

  /**
   * Creates the file. Must come before the first write. With `members`, a new cluster is formed of
   * them, and they are stored with the first batch. May be called again after a crash, as the name
   * of the file may not be durable.
   */
  async begin(members: Configuration | null): Promise<void> {
    assert(this.#hardState.last.index === 0, 'a log begins once');
    // The store exists already, so one fsync of the folder covers the names of both.
    await this.#file?.close();
    this.#file = undefined;
    this.#file = await HardStateFile.create(this.#files, this.#dataDirectory, this.#hardState);
    const { last } = INITIAL_HARD_STATE;
    this.#snapshot = members && { last, configuration: members, configurationIndex: 0 };
    this.#isMetaDue = members !== null;
  }

  /**
   * Resolves when the batch is durable. After an error nothing is known about the disk, and only
   * `close` may follow.
   */
  async write(batch: StorageBatch): Promise<void> {
    const { hardState, truncateFrom, entries, snapshot } = batch;
    const before = this.#hardState;
    if (snapshot !== null) {
      this.#epochs = new Map([[snapshot.meta.last.index, snapshot.meta.last.epoch]]);
    }
    if (truncateFrom !== null) this.#truncate(truncateFrom);
    const linked = entries.map((entry) => this.#link(entry));
    const changedFrom = truncateFrom ?? before.last.index + 1;
    const deletedFrom = snapshot === null ? truncateFrom : 1;
    await this.#commit({
      hardState: {
        epoch: hardState?.epoch ?? before.epoch,
        votedFor: hardState === null ? before.votedFor : hardState.votedFor,
        batch: before.batch + 1,
        last: this.#lastAfter(batch),
        changedFrom: snapshot === null ? changedFrom : 0,
      },
      deleted: deletedFrom === null ? null : { from: deletedFrom, through: before.last.index },
      entries: linked,
      snapshot: snapshot ?? (this.#isMetaDue ? { meta: this.#snapshot! } : null),
    });
    this.#isMetaDue = false;
  }

  /**
   * Replaces entries with a snapshot of this node's own state. This is not synced: if a power cut
   * undoes it, the entries are back.
   */
  async saveSnapshot(meta: SnapshotMeta, chunks: readonly Uint8Array[]): Promise<void> {
    const { index, epoch } = meta.last;
    assert(index > (this.#snapshot?.last.index ?? 0), 'snapshots get newer');
    assert(this.#epochs.get(index) === epoch, 'a snapshot is made of what is stored');
    const change: StoreChange = {
      hardState: null,
      deleted: { from: 1, through: index },
      entries: [],
      snapshot: { meta, chunks },
    };
    await this.#store.write(change, { sync: false });
    for (const each of this.#epochs.keys()) if (each < index) this.#epochs.delete(each);
    this.#rememberSnapshot(meta, chunks);
  }

  /** Reads a piece of a snapshot for a follower; `null` if the snapshot is gone. */
  async readPiece(index: number, offset: number, bytesMax: number): Promise<StreamPiece | null> {
    if (this.#snapshot?.last.index !== index) return null;
    return await sliceOfStream(this.#chunkBytes, offset, bytesMax, async (number) => {
      const value = await this.#store.chunk(number);
      // A newer snapshot may have replaced this one meanwhile.
      return value !== undefined && lastIndexOfChunk(value) === index ? value : null;
    });
  }

  async close(): Promise<void> {
    await this.#file?.close();
    await this.#store.close();
  }

  async #recover(): Promise<LoadedMetadata | undefined> {
    this.#file = await HardStateFile.open(this.#files, this.#dataDirectory);
    const loaded = await this.#store.load();
    checkAgreement(this.#dataDirectory, loaded, this.#file?.state);
    if (loaded === undefined) return undefined;
    const { hardState, snapshot, entries } = loaded;
    this.#hardState = hardState;
    this.#snapshot = snapshot;
    this.#chunkBytes = loaded.chunkBytes;
    this.#epochs = new Map(entries.map(({ index, epoch }) => [index, epoch]));
    const base = snapshot?.last ?? INITIAL_HARD_STATE.last;
    this.#epochs.set(base.index, base.epoch);
    const file = this.#file!;
    await file.confirm();
    if (hardState.batch > file.state.batch) await this.#storeAgain(loaded, file.state);
    return loaded;
  }

  /**
   * Stores again what the file does not cover, as it may have been only in the page cache. That
   * includes the deletion of entries past the present end, up to the end that the file names.
   */
  async #storeAgain(loaded: LoadedMetadata, vouched: StoredHardState): Promise<void> {
    const { hardState, snapshot, records } = loaded;
    const { last, batch } = hardState;
    const changedFrom = Math.min(hardState.changedFrom, vouched.last.index + 1);
    const entries = loaded.entries.filter(({ index }) => index >= changedFrom);
    const isSnapshotIn = changedFrom === 0 || snapshot?.last.index === 0;
    await this.#commit({
      hardState: { ...hardState, batch: batch + 1, changedFrom },
      deleted: { from: last.index + 1, through: vouched.last.index },
      entries: entries.map((entry) => this.#link(entry)),
      snapshot: isSnapshotIn && snapshot !== null ? withChunks(snapshot, records) : null,
    });
  }

  async #commit(change: StoreChange & { readonly hardState: StoredHardState }): Promise<void> {
    const { hardState, snapshot } = change;
    assert(this.#file !== undefined, 'a log is begun before anything is written');
    await this.#store.write(change, { sync: true });
    await this.#file.write(hardState);
    this.#hardState = hardState;
    if (snapshot?.chunks !== undefined) this.#rememberSnapshot(snapshot.meta, snapshot.chunks);
  }

  #lastAfter({ entries, snapshot, truncateFrom }: StorageBatch): Position {
    const last = entries.at(-1);
    if (last !== undefined) return { index: last.index, epoch: last.epoch };
    if (snapshot !== null) return snapshot.meta.last;
    if (truncateFrom === null) return this.#hardState.last;
    return { index: truncateFrom - 1, epoch: this.#epochs.get(truncateFrom - 1)! };
  }

  #truncate(from: number): void {
    const { index } = this.#hardState.last;
    assert(from > (this.#snapshot?.last.index ?? 0), 'what a snapshot stands for is not cut off');
    for (let at = from; at <= index; at++) this.#epochs.delete(at);
  }

  #link(entry: Entry): LinkedEntry {
    const previousEpoch = this.#epochs.get(entry.index - 1);
    assert(previousEpoch !== undefined, 'a log has no gap');
    this.#epochs.set(entry.index, entry.epoch);
    return { entry, previousEpoch };
  }

  #rememberSnapshot(meta: SnapshotMeta, chunks: readonly Uint8Array[]): void {
    this.#snapshot = meta;
    this.#chunkBytes = chunks.map(({ length }) => length);
  }
}

/** The empty state in which a cluster was formed has no chunks. */
function withChunks(meta: SnapshotMeta, records: readonly Uint8Array[]) {
  const { index, epoch } = meta.last;
  if (index === 0) return { meta };
  return { meta, chunks: encodeSnapshot({ lastIndex: index, epoch, records }) };
}

/** The state to start a node with, after `open`, and after `begin` on an empty directory. */
export const startState = (
  { hardState, snapshot }: RaftStorage,
  loaded: LoadedMetadata | undefined,
): StartState => ({
  hardState,
  snapshot,
  records: loaded?.records ?? [],
  entries: loaded?.entries ?? [],
});

/** Refuses a store that is behind the file, as it has lost durable batches. */
function checkAgreement(
  dataDirectory: string,
  loaded: LoadedMetadata | undefined,
  file: StoredHardState | undefined,
): void {
  if (file === undefined) {
    if (loaded === undefined) return;
    throw new DamagedMetadataError(dataDirectory, 'the file hard-state is missing');
  }
  const store = loaded?.hardState ?? INITIAL_HARD_STATE;
  const isSame =
    store.batch === file.batch &&
    store.epoch === file.epoch &&
    store.last.index === file.last.index &&
    store.last.epoch === file.last.epoch;
  const isAhead = store.batch > file.batch && store.epoch >= file.epoch;
  if ((isSame || isAhead) && keepsVote(store, file)) return;
  const what = `the store ends with ${endOf(store)}, the file hard-state with ${endOf(file)}`;
  throw new DamagedMetadataError(dataDirectory, what);
}

/** True if the store has the vote of the file, or a newer epoch. */
function keepsVote(store: StoredHardState, file: StoredHardState): boolean {
  if (store.epoch > file.epoch || file.votedFor === null) return true;
  if (store.votedFor === null) return false;
  return sameMember(store.votedFor, file.votedFor);
}

const endOf = ({ batch, epoch, last, votedFor }: StoredHardState): string =>
  `entry ${last.index} of epoch ${last.epoch} in epoch ${epoch} (batch ${batch}, vote for ${votedFor?.id ?? 'nobody'})`;
