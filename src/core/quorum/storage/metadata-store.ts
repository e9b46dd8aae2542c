import { crc32c } from '../../../base/codec/crc32c.ts';
import { ByteReader, CorruptError } from '../../../base/codec/reader.ts';
import { ByteWriter } from '../../../base/codec/writer.ts';
import type { KeyValueStore, KeyValueStores, StoreOperation } from '../../../base/env/ports.ts';
import { leaderEpoch } from '../../../base/model/ids.ts';
import { NewerFormatError } from '../../metadata/metadata-record-codec.ts';
import type { Entry, Position, SnapshotMeta } from '../../raft/entry.ts';
import { decodeSnapshotMeta, encodeSnapshotMeta } from '../configuration-codec.ts';
import { decodeSnapshot, type QuorumSnapshot } from '../peers/snapshot-chunks.ts';
import { decodeEntry, encodeEntry, type LinkedEntry } from '../quorum-entry.ts';
import { DamagedMetadataError } from './damaged-metadata-error.ts';
import { readHardState, type StoredHardState, writeHardState } from './hard-state.ts';

/** The content of a store, checked to be complete. */
export interface LoadedMetadata {
  readonly hardState: StoredHardState;
  /**
   * `null` if no members are known: the log is empty, or a leader has sent it from its beginning.
   */
  readonly snapshot: SnapshotMeta | null;
  /** The state in the snapshot. */
  readonly records: readonly Uint8Array[];
  /** The size of each chunk of the snapshot in bytes. */
  readonly chunkBytes: readonly number[];
  /** Every entry after the snapshot, up to the last one that the hard state names. */
  readonly entries: readonly Entry[];
}

/** What one batch changes. */
export interface StoreChange {
  readonly hardState: StoredHardState | null;
  /** Entries to delete before others are written. Some of them may not be there. */
  readonly deleted: { readonly from: number; readonly through: number } | null;
  readonly entries: readonly LinkedEntry[];
  /** The description of a snapshot, and its chunks. Without `chunks`, the stored ones stay. */
  readonly snapshot: {
    readonly meta: SnapshotMeta;
    readonly chunks?: readonly Uint8Array[];
  } | null;
}

/** The first byte of a key tells its kind. */
const MEMBERS = 0x63; // c
const ENTRY = 0x65; // e
const HARD_STATE = 0x68; // h
const SNAPSHOT = 0x73; // s

const MEMBERS_KEY = Uint8Array.of(MEMBERS);
const HARD_STATE_KEY = Uint8Array.of(HARD_STATE);
const EVERYTHING = { from: new Uint8Array(0), to: Uint8Array.of(0xff) };
const CRC_BYTES = 4;
const START: Position = { index: 0, epoch: leaderEpoch(0) };

/** The encoded values of a store, by kind of key. */
interface RawContent {
  readonly entries: Map<number, Uint8Array>;
  readonly chunks: Map<number, Uint8Array>;
  hardState: Uint8Array | undefined;
  members: Uint8Array | undefined;
}

/**
 * Keeps the metadata log, its snapshot and the hard state in the key-value store `metadata/` of a
 * data directory. The lock of the store also locks the data directory. Changes must come one at a
 * time.
 *
 *     key                        value
 *     'c'                        the snapshot's description and members (configuration-codec.ts)
 *     'e' | index int64          an entry (quorum-entry.ts)
 *     'h'                        crc32c uint32 (of what follows) | hard state (hard-state.ts)
 *     's' | number int32         a chunk of the snapshot (snapshot-chunks.ts)
 */
export class MetadataStore {
  readonly #store: KeyValueStore;
  readonly #dataDirectory: string;
  /** The store has no entry below `#firstIndex`, and no chunk from number `#chunkCount` on. */
  #firstIndex = 1;
  #chunkCount = 0;

  constructor(dataDirectory: string, store: KeyValueStore) {
    this.#store = store;
    this.#dataDirectory = dataDirectory;
  }

  /** @throws StoreLockedError if the data directory is in use */
  static async open(stores: KeyValueStores, dataDirectory: string): Promise<MetadataStore> {
    return new MetadataStore(dataDirectory, await stores.open(`${dataDirectory}/metadata`));
  }

  /**
   * Reads and checks everything; `undefined` if the store is empty.
   *
   * @throws DamagedMetadataError if anything is missing or fails its checksum
   * @throws NewerFormatError if a newer version of Varve has written something
   */
  async load(): Promise<LoadedMetadata | undefined> {
    const content = await this.#readAll();
    const { entries, chunks } = content;
    if (content.hardState === undefined) {
      if (entries.size === 0 && chunks.size === 0 && content.members === undefined)
        return undefined;
      throw this.#damaged('the hard state is missing');
    }
    const hardState = this.#checked('the hard state', () => decodeHardState(content.hardState!));
    const stored = this.#checked('the snapshot', () => decodeSnapshot(chunks));
    this.#chunkCount = Math.max(-1, ...chunks.keys()) + 1;
    // Keys come in order. After a power cut, entries that the snapshot covers may be back, as its
    // batch is not synced. The next snapshot deletes them.
    this.#firstIndex = entries.keys().next().value ?? hardState.last.index + 1;
    const base = stored === undefined ? START : { index: stored.lastIndex, epoch: stored.epoch };
    const log = this.#checkEntries(entries, hardState, base);
    return {
      hardState,
      snapshot: this.#readMembers(content.members, stored),
      records: stored?.records ?? [],
      chunkBytes: Array.from({ length: stored?.chunkCount ?? 0 }, (_, n) => chunks.get(n)!.length),
      entries: log,
    };
  }

  /**
   * Applies a change completely or not at all. Without a sync, a power cut may undo it and bring
   * back what it replaced.
   */
  async write(change: StoreChange, options: { readonly sync: boolean }): Promise<void> {
    const { deleted, entries, snapshot, hardState } = change;
    const operations: StoreOperation[] = [];
    // Includes entries that came back after a power cut.
    const from = deleted === null ? 1 : Math.max(deleted.from, this.#firstIndex);
    for (let index = from; index <= (deleted?.through ?? 0); index++) {
      operations.push({ type: 'delete', key: entryKey(index) });
    }
    for (const linked of entries) {
      const key = entryKey(linked.entry.index);
      operations.push({ type: 'put', key, value: encodeEntry(linked) });
    }
    if (snapshot !== null) {
      operations.push({ type: 'put', key: MEMBERS_KEY, value: encodeSnapshotMeta(snapshot.meta) });
      operations.push(...this.#replaceChunks(snapshot.chunks));
    }
    if (hardState !== null) {
      operations.push({ type: 'put', key: HARD_STATE_KEY, value: encodeHardState(hardState) });
    }
    await this.#store.batch(operations, options);
    if (snapshot?.chunks === undefined) return;
    this.#chunkCount = snapshot.chunks.length;
    this.#firstIndex = snapshot.meta.last.index + 1;
  }

  /** The present value of a chunk; `undefined` if there is none. */
  chunk(number: number): Promise<Uint8Array | undefined> {
    return this.#store.get(chunkKey(number));
  }

  async close(): Promise<void> {
    await this.#store.close();
  }

  #replaceChunks(chunks: readonly Uint8Array[] | undefined): StoreOperation[] {
    if (chunks === undefined) return [];
    const operations: StoreOperation[] = chunks.map((value, number) => ({
      type: 'put',
      key: chunkKey(number),
      value,
    }));
    for (let number = chunks.length; number < this.#chunkCount; number++) {
      operations.push({ type: 'delete', key: chunkKey(number) });
    }
    return operations;
  }

  async #readAll(): Promise<RawContent> {
    const content: RawContent = {
      entries: new Map(),
      chunks: new Map(),
      hardState: undefined,
      members: undefined,
    };
    for await (const [key, value] of this.#store.entries(EVERYTHING)) {
      const reader = new ByteReader(key);
      const kind = reader.uint8();
      if (kind === ENTRY && key.length === 9) {
        content.entries.set(
          this.#checked('the key of an entry', () => reader.int64()),
          value,
        );
      } else if (kind === SNAPSHOT && key.length === 5) content.chunks.set(reader.int32(), value);
      else if (kind === HARD_STATE && key.length === 1) content.hardState = value;
      else if (kind === MEMBERS && key.length === 1) content.members = value;
      else throw new NewerFormatError(`the key [${key.join(' ')}] of the metadata store`);
    }
    return content;
  }

  /**
   * Checks that the log reaches from `base` to the last entry that the hard state names, without a
   * gap. A store that has lost batches in its middle may still hold entries that were truncated
   * later. To find them, each entry names the epoch of the one before it, and the hard state that
   * of the last.
   */
  #checkEntries(
    values: ReadonlyMap<number, Uint8Array>,
    hardState: StoredHardState,
    base: Position,
  ): Entry[] {
    const { last } = hardState;
    let { epoch } = base;
    const entries: Entry[] = [];
    for (let index = base.index + 1; index <= last.index; index++) {
      const value = values.get(index);
      if (value === undefined) throw this.#damaged(`entry ${index} is missing`);
      const { entry, previousEpoch } = this.#checked(`entry ${index}`, () =>
        decodeEntry(index, value),
      );
      if (entry.epoch < epoch || entry.epoch > hardState.epoch) {
        throw this.#damaged(`entry ${index} is of epoch ${entry.epoch}, which cannot be`);
      }
      if (previousEpoch !== epoch) {
        const what = `entry ${index} follows one of epoch ${previousEpoch}, not of epoch ${epoch}`;
        throw this.#damaged(what);
      }
      epoch = entry.epoch;
      entries.push(entry);
    }
    for (const index of values.keys()) {
      if (index > last.index) throw this.#damaged(`entry ${index} is beyond the last`);
    }
    if (last.index < base.index || epoch !== last.epoch) {
      const end = `${Math.max(last.index, base.index)} of epoch ${epoch}`;
      throw this.#damaged(`the log ends at ${end}, not at ${last.index} of epoch ${last.epoch}`);
    }
    return entries;
  }

  #readMembers(
    value: Uint8Array | undefined,
    stored: QuorumSnapshot | undefined,
  ): SnapshotMeta | null {
    if (value === undefined) {
      if (stored === undefined) return null;
      throw this.#damaged('the members of the snapshot are missing');
    }
    const meta = this.#checked('the members of the snapshot', () => decodeSnapshotMeta(value));
    const { index, epoch } = meta.last;
    if (index !== (stored?.lastIndex ?? 0) || epoch !== (stored?.epoch ?? 0)) {
      throw this.#damaged(`the members of the snapshot are those of another one, at ${index}`);
    }
    return meta;
  }

  #checked<T>(what: string, decode: () => T): T {
    try {
      return decode();
    } catch (error) {
      if (!(error instanceof CorruptError)) throw error;
      throw this.#damaged(`${what} cannot be read: ${error.message}`, { cause: error });
    }
  }

  #damaged(what: string, options?: ErrorOptions): DamagedMetadataError {
    return new DamagedMetadataError(this.#dataDirectory, what, options);
  }
}

function entryKey(index: number): Uint8Array {
  const key = new ByteWriter(9);
  key.int8(ENTRY);
  key.int64(index);
  return key.toBytes();
}

function chunkKey(number: number): Uint8Array {
  const key = new ByteWriter(5);
  key.int8(SNAPSHOT);
  key.int32(number);
  return key.toBytes();
}

function encodeHardState(state: StoredHardState): Uint8Array {
  const out = new ByteWriter(128);
  out.int32(0);
  writeHardState(out, state);
  out.setInt32(0, crc32c(out.toBytes().subarray(CRC_BYTES)) | 0);
  return out.toBytes();
}

function decodeHardState(value: Uint8Array): StoredHardState {
  const reader = new ByteReader(value);
  if (reader.uint32() !== crc32c(value.subarray(CRC_BYTES))) {
    throw new CorruptError('its checksum is wrong');
  }
  return readHardState(reader);
}
