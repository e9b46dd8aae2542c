import type { CallOptions, CloseOptions, Running } from './calls.ts';
import type { Expected, WriteOptions, Written } from './keys.ts';
import type { RecordPlace } from './records.ts';
import type { InputOf, OutputOf, Serialization } from './serialization.ts';

/** Options of `Table.get` and `Table.getMany`. */
export interface GetOptions extends CallOptions {
  /**
   * Saves the leader's check that it still leads. During a failover the value may then be an older
   * one.
   */
  readonly stale?: boolean | undefined;
}

/** The value of a key in a table, and its version. */
export type TableEntry<V> =
  | { readonly value: V; readonly version: number }
  | { readonly value: undefined; readonly version: 'none' };

/** Options of `Table.put` and `Table.delete`. */
export interface PutOptions extends WriteOptions {
  /**
   * The version that the key must have: a number, `none` for an absent key, or `any` (the default).
   */
  readonly expected?: Expected;
}

/**
 * A whole table in memory, a little behind the broker. Every look-up throws once the view has
 * failed or has ended.
 */
export interface TableView<KeyInput, Key, Value> extends Running {
  /** How many keys have a value. */
  readonly size: number;

  /** Resolves when the view was closed, and rejects if it fails. */
  readonly done: Promise<void>;

  /** Plain objects and lists are copies. Do not change bytes or instances of classes in a value. */
  get(key: KeyInput): TableEntry<Value>;

  [Symbol.iterator](): Generator<{ key: Key; value: Value; version: number }, void, undefined>;

  /** Resolves when the view has a write: pass the result of `put` or `delete`. */
  reached(written: RecordPlace, options?: CallOptions): Promise<void>;

  /** Stops following the table. Look-ups then throw CLOSED. */
  close(options?: CloseOptions): Promise<void>;
}

/** The newest value of each key of a topic with `key.index=table`. */
export interface Table<V extends Serialization = 'bytes', K extends Serialization = 'string'> {
  /** Sees every write that was acknowledged before the call. */
  get(key: InputOf<K>, options?: GetOptions): Promise<TableEntry<OutputOf<V>>>;

  /**
   * The entries in the order of the keys. Each key is read on its own, so they need not be of one
   * moment.
   */
  getMany(keys: readonly InputOf<K>[], options?: GetOptions): Promise<TableEntry<OutputOf<V>>[]>;

  /**
   * Stores the value of a key, and returns its new version. Fails with VERSION_CONFLICT if the key
   * does not have the `expected` version. After OUTCOME_UNKNOWN, repeat the call with the error's
   * `appendId` as `id`.
   */
  put(
    key: InputOf<K>,
    value: InputOf<V>,
    options?: PutOptions,
  ): Promise<Written & { readonly version: number }>;

  /** Removes a key by writing a tombstone. It fails like `put`. */
  delete(key: InputOf<K>, options?: PutOptions): Promise<Written & { readonly version: 'none' }>;

  /**
   * The entry of a key now, and after each change. A slow loop skips to the newest. It ends when
   * the client closes.
   */
  watch(
    key: InputOf<K>,
    options?: { readonly signal?: AbortSignal },
  ): AsyncGenerator<TableEntry<OutputOf<V>>, void, undefined>;

  /**
   * Reads the whole table into memory, and keeps following it. Resolves when the view has all that
   * was there at the call.
   */
  view(options?: {
    readonly signal?: AbortSignal;
  }): Promise<TableView<InputOf<K>, OutputOf<K>, OutputOf<V>>>;
}
