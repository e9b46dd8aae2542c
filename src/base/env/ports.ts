/**
 * The only way for nondeterministic input to enter the program. Each port has a Node and a memory
 * implementation in this folder, and a simulated one in `test/simulation`. All three keep the
 * contracts below, and other code may rely on nothing else.
 */
export interface Env {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  readonly files: FileSystem;
  readonly stores: KeyValueStores;
  readonly hashing: PasswordHashing;
  readonly compressor: Compressor;
}

export interface Compressor {
  /** Off the event loop, unless the input is small. It shares the thread pool with the disk. */
  compress(codec: 'gzip' | 'zstd', bytes: Uint8Array): Promise<Uint8Array>;
}

export interface PasswordHashing {
  /** PBKDF2, off the event loop. It shares the thread pool with the disk, so run one at a time. */
  pbkdf2(
    password: Uint8Array,
    salt: Uint8Array,
    iterations: number,
    hash: { readonly digest: string; readonly bytes: number },
  ): Promise<Uint8Array>;
}

export interface Clock {
  /** Milliseconds that never go back, for durations and deadlines. */
  monotonicMs(): number;
  /** Whole milliseconds since 1970, which may jump. For timestamps of records and for people. */
  wallMs(): number;
  /** Only in the test kit, where jumps of the wall clock are intended and count at once. */
  readonly test?: TestTime;
}

/** Says what a skip still waits for; undefined if nothing. It is polled. */
export type SkipCondition = () => string | undefined;

/** Lets a test skip wall time. */
export interface TestTime {
  /** How much of `wallMs` was skipped. */
  skippedMs(): number;
  /** How much of that counts for the rates of queues. */
  skippedRateMs(): number;
  /** The wall clock for due times. It keeps running while a fake `Date` stands still. */
  runningMs(): number;
  /** Use `afterOrSkip`. */
  after(timers: Timers, ms: number, check: () => unknown): Timer;
  /** Calls `listener` before or after the clock moves. Returns the function that removes it. */
  onSkip(when: 'before' | 'after', listener: () => SkipCondition): () => void;
}

export interface Timers {
  /**
   * Calls `fn` once, after `ms` or later. Delays beyond 2^31-1 ms work too. Whether a timer keeps
   * the process alive depends on the implementation. Timers of a broker do not, as its listener
   * does. Those of a client do, as its user waits for the result.
   */
  after(ms: number, fn: () => void): Timer;
  /** Calls `fn` in a later turn of the event loop, after pending I/O. Calls keep their order. */
  nextTurn(fn: () => void): void;
}

export interface Timer {
  /** Does nothing if the timer has fired. */
  cancel(): void;
  /** Lets the process end although the timer is pending. */
  unref(): void;
}

export interface Random {
  /** A whole number from 0 to 2^32-1. */
  uint32(): number;
  /** `count` unpredictable bytes. In the simulation they follow from the seed. */
  bytes(count: number): Uint8Array;
}

/** Explains errors that a user can fix. */
const meanings: { readonly [code: string]: string } = {
  EACCES: 'this user has no permission',
  ENOSPC: 'the disk is full',
  EDQUOT: 'the disk quota is used up',
  EROFS: 'the disk is read-only',
  EIO: 'the disk has failed',
};

/** A file operation failed. `code` is the errno name. */
export class FileError extends Error {
  override readonly name = 'FileError';
  readonly code: string;
  readonly path: string;

  constructor(code: string, path: string, action: string, options?: ErrorOptions) {
    const meaning = Object.hasOwn(meanings, code) ? ` (${meanings[code]})` : '';
    super(`cannot ${action} ${path}: ${code}${meaning}`, options);
    this.code = code;
    this.path = path;
  }
}

/**
 * - `read`: opens an existing file for reading.
 * - `write`: opens an existing file for reading and writing.
 * - `create`: the same, and creates the file if it does not exist.
 * - `write-through`: as `create`, and the bytes of a write are durable when it resolves. That says
 *   nothing of other bytes of the file, or of its name. A failed write is like a failed
 *   `File.sync`.
 */
export type OpenMode = 'read' | 'write' | 'create' | 'write-through';

/**
 * Durability contract: written bytes are visible to all readers at once and survive a crash of the
 * process. They survive a power cut only after `File.sync`, or in the mode `write-through`. A
 * created, renamed or removed name survives a power cut only after `syncDirectory` of its folder.
 * Before that, any subset of the changes may survive. All failures are `FileError`s.
 *
 * Operations that run at the same time take effect in any order. To enforce an order, wait for the
 * first one to resolve.
 */
export interface FileSystem {
  open(path: string, mode: OpenMode): Promise<File>;
  /** The whole content of a file. */
  readFile(path: string): Promise<Uint8Array>;
  /** The names in a folder, sorted. */
  list(path: string): Promise<string[]>;
  /** `undefined` if the path does not exist. */
  stat(path: string): Promise<FileStat | undefined>;
  /** Makes one folder. Its parent must exist. Does nothing if the folder exists already. */
  makeDirectory(path: string): Promise<void>;
  /** Takes all rights on a path from users outside its owner and group. Only real disks have it. */
  closeToOthers?(path: string): Promise<void>;
  /** Atomic. Replaces a file at `to`, or moves a folder to a name that is free. */
  rename(from: string, to: string): Promise<void>;
  removeFile(path: string): Promise<void>;
  /** Removes an empty folder. */
  removeDirectory(path: string): Promise<void>;
  /** Makes the names in a folder durable. */
  syncDirectory(path: string): Promise<void>;
  /** The space on the disk of a folder. Other programs may use the same disk. */
  space(path: string): Promise<DiskSpace>;
}

export interface DiskSpace {
  /** The bytes that this process may still use. */
  readonly freeBytes: number;
  readonly totalBytes: number;
}

export interface FileStat {
  readonly kind: 'file' | 'directory';
  /** In bytes; 0 for a directory. */
  readonly size: number;
  /** The wall clock time of the last change of the content, in whole ms. */
  readonly modifiedMs: number;
  /** Set if every user of the machine may read the file. */
  readonly isOpenToAll?: true;
}

export interface File {
  readonly path: string;
  /**
   * Writes all buffers in order at `position`, and resolves when everything is written. The buffers
   * must not change before that. After an error, any part may have been written.
   */
  write(position: number, buffers: readonly Uint8Array[]): Promise<void>;
  /**
   * Reads up to `length` bytes from `position`; fewer only at the end of the file. `into` must have
   * at least `length` bytes; the result is then a view of its start. Without it the result has its
   * own memory.
   */
  read(position: number, length: number, into?: Uint8Array): Promise<Uint8Array>;
  size(): Promise<number>;
  /** Shortens the file, or extends it with zeros. */
  truncate(size: number): Promise<void>;
  /**
   * Makes all writes and truncations that ended before this call durable (fdatasync). After an
   * error the content of the disk is unknown, and a second call may succeed although bytes are
   * lost. So never retry it.
   */
  sync(): Promise<void>;
  /** Waits for running operations. Later ones fail with `EBADF`. A second close does nothing. */
  close(): Promise<void>;
}

/** One change of a key-value store. */
export type StoreOperation =
  | { readonly type: 'put'; readonly key: Uint8Array; readonly value: Uint8Array }
  | { readonly type: 'delete'; readonly key: Uint8Array };

/** Keys from `from` (inclusive) to `to` (exclusive), in byte order. */
export interface StoreRange {
  readonly from: Uint8Array;
  readonly to: Uint8Array;
  readonly reverse?: boolean;
  readonly limit?: number;
}

/** Another process, or another owner in this process, is using the store. */
export class StoreLockedError extends Error {
  override readonly name = 'StoreLockedError';
}

export interface KeyValueStores {
  /**
   * Opens the store in a folder, or creates it. A store has one owner at a time; otherwise this
   * throws `StoreLockedError`. The parent of the folder must exist. As always, the name of a new
   * folder is durable only after `syncDirectory` of its parent. The files inside the folder belong
   * to the store.
   */
  open(path: string): Promise<KeyValueStore>;
}

/**
 * An ordered map from bytes to bytes. Failures are `FileError`s. Their code may come from `level`
 * (`LEVEL_CORRUPTION`).
 */
export interface KeyValueStore {
  get(key: Uint8Array): Promise<Uint8Array | undefined>;
  /**
   * Applies all operations or none, in one step. With `sync` the batch survives a power cut. A
   * batch without it may be lost, even if a later one has `sync`: LevelDB syncs only its current
   * log file, and the earlier batch may be in the file before. Batches that run at the same time
   * are applied in any order.
   */
  batch(operations: readonly StoreOperation[], options: { readonly sync: boolean }): Promise<void>;
  /** The entries at the start of the iteration. */
  entries(range: StoreRange): AsyncIterable<readonly [key: Uint8Array, value: Uint8Array]>;
  close(): Promise<void>;
}
