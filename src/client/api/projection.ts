import type { TopicPartition } from '../../base/model/ids.ts';
import type { CallOptions, CloseOptions, Running } from './calls.ts';
import type { ConsumerRecord, RecordPlace } from './records.ts';
import type { Checkpoint, ReplayOptions } from './replay.ts';
import type { OutputOf, Serialization } from './serialization.ts';

/** An option of both kinds of projection. */
export interface Versioned {
  /**
   * Change it when the code of the projection changes. What another version has saved is then built
   * again from the first record.
   */
  readonly version?: number | string;
}

/** The next state, or nothing if `apply` has changed the state in place. */
// biome-ignore lint/suspicious/noConfusingVoidType: a function without `return` has this type
export type Applied<State> = State | void;

/** A state, and the records that have led to it. */
export interface SavedState<State> {
  /** Where the replay goes on. */
  readonly checkpoint: Checkpoint;
  /** The state after all records before the checkpoint. */
  readonly state: State;
}

/** Stores a state and its checkpoint atomically: after a crash both are old or both are new. */
export interface CheckpointStore<State> {
  /** Undefined if nothing was saved yet. */
  load(): Promise<SavedState<State> | undefined>;
  /** A projection does not change the state until this has settled. */
  save(saved: SavedState<State>): Promise<void>;
  /** The projection calls it when it closes, after its last save and after `done`. */
  close?(): Promise<void>;
}

/** How a projection builds and keeps its state. */
export interface ProjectionStateOptions<State, K, V> extends Versioned {
  /** The state before the first record. The projection works on a copy. */
  readonly initial: State;
  /** Returns the state after a record, or changes it in place and returns nothing. */
  readonly apply: (
    state: State,
    record: ConsumerRecord<K, V>,
  ) => Applied<State> | Promise<Applied<State>>;
  /** Keeps the state over restarts; without it each start replays all. */
  // The second type keeps `fileCheckpoints(path)` without a type argument from making `State`
  // unknown.
  readonly store?: CheckpointStore<State> | CheckpointStore<unknown>;
  /** How often the state is saved, in ms; 10,000 by default. */
  readonly saveIntervalMs?: number;
}

/** Options of `Client.projection`. */
export interface ProjectionOptions<
  State,
  K extends Serialization = 'bytes',
  V extends Serialization = 'bytes',
> extends ProjectionStateOptions<State, OutputOf<K>, OutputOf<V>>,
    Omit<ReplayOptions<K, V>, 'from' | 'until' | 'lendValues'> {}

/** How far a projection is in one partition. */
export interface ProjectionPosition extends TopicPartition {
  /** The first record that the state lacks. */
  readonly offset: number;
  /** The end of the partition, before any open transaction. */
  readonly endOffset: number;
  /** The records from `offset` to the end, counted as for a group. */
  readonly lag: number;
}

/** A state that follows from the records of some topics, one after the other. */
export interface Projection<State> extends Running {
  /**
   * The current state, which includes all events of an append or none. Throws the error of a
   * projection that has failed: its state would fall behind for ever. Also throws while an
   * asynchronous `apply` changes a state in place that cannot be copied.
   */
  readonly state: State;

  /**
   * Resolves when the state has in it all that was there at the start. Rejects if that cannot be.
   */
  readonly caughtUp: Promise<void>;

  /**
   * Resolves when the projection was closed, after its last save. Rejects if `apply`, the loading
   * or the reading has failed, and after `stop` also if that save fails.
   */
  readonly done: Promise<void>;

  /**
   * Resolves when `state` includes a record: pass the result of a write. It waits for
   * `requestTimeoutMs` by default.
   */
  reached(written: RecordPlace, options?: CallOptions): Promise<void>;

  /**
   * The position and the lag in each partition. It asks the leaders for the ends, and does not wait
   * for `apply`. Rejects with the error of a projection that has failed.
   */
  positions(options?: CallOptions): Promise<ProjectionPosition[]>;

  /**
   * Saves the state, after the record or append that is being applied. So `apply` may call it, but
   * must not await it.
   */
  save(): Promise<void>;

  /**
   * Ends after the record or append that is being applied, and saves the state. After the signal it
   * does not wait for `apply`, but still for the store. It never saves a part of either.
   */
  close(options?: CloseOptions): Promise<void>;
}

/** Another name of `NamedProjectionOptions`. */
export type DatabaseProjectionOptions<
  Tx,
  K extends Serialization = 'bytes',
  V extends Serialization = 'bytes',
> = NamedProjectionOptions<Tx, K, V>;

/** Options of `Client.databaseProjection`. */
export interface NamedProjectionOptions<
  Tx,
  K extends Serialization = 'bytes',
  V extends Serialization = 'bytes',
> extends Versioned,
    Omit<ReplayOptions<K, V>, 'from' | 'until' | 'lendValues'> {
  /** The instances with this name elect the one that writes, in the group `NAME.projection`. */
  readonly name: string;
  /** Runs the transactions, and keeps the checkpoint: `postgresStore(pool)`, or your own. */
  readonly store: DatabaseStore<Tx>;
  /**
   * Changes the rows, within `tx`. It gets whole appends: up to 1,000 records, or one larger append.
   */
  readonly write: (records: readonly ConsumerRecord<OutputOf<K>, OutputOf<V>>[], tx: Tx) => unknown;
  /** Deletes the rows, within `tx`: before the first record, and before a rebuild. */
  readonly clear: (tx: Tx) => unknown;
  /**
   * Gets an append for which `write` has failed twice with an error that is not transient. Return to
   * skip it, or throw to end the projection, as happens by default. `tx` is a new transaction, which
   * moves the checkpoint past the append.
   */
  readonly onRefused?: (
    records: readonly ConsumerRecord<OutputOf<K>, OutputOf<V>>[],
    error: unknown,
    tx: Tx,
  ) => unknown;
  /**
   * A standby takes over from an instance that is silent for this long, in ms; 5,000 by default.
   */
  readonly sessionTimeoutMs?: number;
}

/**
 * The database of a named projection. It keeps one text for each name, and `Tx` is what it runs
 * the statements of a transaction on.
 */
export interface DatabaseStore<Tx> {
  /** Returns the committed text of a name. If there is no row, it inserts one with `''`. */
  load(name: string): string | Promise<string>;
  /**
   * Begins a transaction, awaits `work`, and commits. If `work` throws, it rolls back. The database
   * should end a transaction that is idle for `idleTimeoutMs`, to free a frozen instance's locks.
   */
  transaction(
    work: (tx: Tx) => Promise<void>,
    options: { readonly idleTimeoutMs: number },
  ): Promise<unknown>;
  /** Sets the text to `next` only if it is `expected`, in one statement. Tells whether it has. */
  compareAndSet(
    tx: Tx,
    change: { readonly name: string; readonly expected: string; readonly next: string },
  ): boolean | Promise<boolean>;
  /**
   * Returns true for an error that passes by itself, such as a lock timeout. The projection then
   * retries without limit. It knows those of PostgreSQL, SQLite and the network already.
   */
  isTransient?(error: unknown): boolean;
  /**
   * Waits for the lock of a name's row, and returns its text, as `SELECT … FOR UPDATE` does. Only a
   * rewind uses it. Without it, a rewind may time out while an instance writes without a pause.
   */
  lock?(tx: Tx, name: string): string | Promise<string>;
}

/** Where a rewind has put a database projection in one partition. */
export interface RewoundPartition extends TopicPartition {
  /** The first record that `write` gets again. */
  readonly offset: number;
  /** Where the projection was. The rows included all records before it. */
  readonly previousOffset: number;
}

/** Options of `Client.rewindProjection`. `timeoutMs` and `signal` count until `undo` begins. */
export interface RewindOptions<Tx> extends CallOptions {
  /** The `name` of the database projection. */
  readonly name: string;
  /** A store on the projection's database. */
  readonly store: DatabaseStore<Tx>;
  /**
   * Each partition goes back to its first record of this time or later, or to this checkpoint.
   * None moves forward.
   */
  readonly to: { readonly timestampMs: number } | Checkpoint;
  /**
   * Takes back, within `tx`, what the records from these offsets on have done to the rows. Choose
   * the rows by partition and offset: an older record may follow a newer one, and comes again, too.
   */
  readonly undo: (positions: readonly RewoundPartition[], tx: Tx) => unknown;
}

/** The part of a `PoolClient` of the package `pg` that `postgresStore` uses. */
export interface PostgresConnection {
  /** Runs a statement, with `values` for `$1`, `$2` and so on. */
  query(
    text: string,
    values?: unknown[],
    // biome-ignore lint/suspicious/noExplicitAny: as in the types of `pg`
  ): Promise<{ command: string; rowCount: number | null; rows: any[] }>;
  /** Gives the connection back to its pool. The store calls it. */
  release(destroy?: boolean): void;
  /** Adds a listener for the loss of the connection. */
  on(event: 'error', listener: (error: Error) => void): unknown;
  /** Removes that listener. */
  off(event: 'error', listener: (error: Error) => void): unknown;
}

/** The part of a `Pool` of the package `pg` that `postgresStore` uses. */
export interface PostgresPool<Connection> extends Pick<PostgresConnection, 'query'> {
  /** How many connections the pool has. */
  readonly totalCount: number;
  /** Takes a connection from the pool. */
  connect(): Promise<Connection>;
}

/**
 * A projection whose state is in the application's database. Each record changes the rows exactly
 * once, also over a crash.
 */
export interface DatabaseProjection extends Running {
  /**
   * True while this instance writes, and false on a standby. It is not a lock: an instance that was
   * frozen learns late that another has taken over.
   */
  readonly isActive: boolean;

  /** Resolves when the database has all that was there at the start. */
  readonly caughtUp: Promise<void>;

  /**
   * Resolves when the projection was closed; rejects if one of its functions or the reading has
   * failed.
   */
  readonly done: Promise<void>;

  /**
   * Resolves when the transaction with a record is committed, by whichever instance: pass the result
   * of a write.
   */
  reached(written: RecordPlace, options?: CallOptions): Promise<void>;

  /** Waits for a running `write`, unless that is the caller or the signal aborts. */
  close(options?: CloseOptions): Promise<void>;
}
