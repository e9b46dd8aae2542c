import type { Clock } from '../../base/env/ports.ts';

/** A value if it is at hand, and otherwise its promise. */
export type Loaded<T> = T | Promise<T>;

/** Like `then`, but without a promise if the value is at hand. */
export const when = <T, U>(value: Loaded<T>, next: (value: T) => Loaded<U>): Loaded<U> =>
  value instanceof Promise ? value.then(next) : next(value);

/** A failure is repeated for so long, so that a reader that comes back for its load learns of it. */
const FAILED_MS = 1_000;
/** A Kafka fetch only begins a load, and its client may take five minutes to come back. */
export const UNUSED_MS = 330_000;
/** A reader that has gone must soon leave its share to others. */
const UNUSED_AHEAD_MS = 30_000;
/** What an entry takes beside its value. */
const ENTRY_BYTES = 512;

interface Cached {
  readonly value: unknown;
  readonly bytes: number;
  usedMs: number;
}

/** Keeps what was loaded from the bucket, up to a size. Readers of the same thing share its load. */
export class LoadCache {
  readonly #maxBytes: number;
  readonly #clock: Clock;
  /** The least recently used first. */
  readonly #cached = new Map<string, Cached>();
  readonly #loading = new Map<string, Promise<unknown>>();
  readonly #failed = new Map<string, { readonly error: unknown; readonly atMs: number }>();
  /** What a reader has read to its end. It goes first, or it would push out what was read ahead. */
  readonly #passed = new Set<string>();
  /** The sizes of what was read ahead, and not asked for since. */
  readonly #ahead = new Map<string, number>();
  #bytes = 0;
  #aheadBytes = 0;
  #passedBytes = 0;

  constructor(maxBytes: number, clock: Clock) {
    this.#maxBytes = maxBytes;
    this.#clock = clock;
  }

  get bytes(): number {
    return this.#bytes;
  }

  isAtHand(key: string): boolean {
    return this.#cached.has(key);
  }

  get<T>(key: string, load: () => Promise<T>, sizeOf: (value: T) => number): Loaded<T> {
    this.#endAhead(key);
    const nowMs = this.#clock.monotonicMs();
    const cached = this.#cached.get(key);
    if (cached !== undefined) {
      cached.usedMs = nowMs;
      if (this.#passed.delete(key)) this.#passedBytes -= cached.bytes;
      this.#cached.delete(key);
      this.#cached.set(key, cached);
      return cached.value as T;
    }
    const failed = this.#failed.get(key);
    if (failed !== undefined && nowMs - failed.atMs < FAILED_MS) throw failed.error;
    return (this.#loading.get(key) as Promise<T> | undefined) ?? this.#load(key, load, sizeOf);
  }

  /** Begins a load that a reader will soon want. Such loads take half of the cache at most. */
  readAhead(key: string, load: () => Promise<unknown>, bytes: number): void {
    if (this.#cached.has(key) || this.#loading.has(key) || this.#failed.has(key)) return;
    if (this.#aheadBytes + bytes > this.#maxBytes / 2) return;
    this.#ahead.set(key, bytes);
    this.#aheadBytes += bytes;
    // The reader's own request reports a failure.
    this.#load(key, load, () => bytes).catch(() => this.#endAhead(key));
  }

  /** Only a reader close behind wants it again, so such values keep an eighth of the cache at most. */
  passed(key: string): void {
    const cached = this.#cached.get(key);
    if (cached === undefined || this.#passed.has(key)) return;
    for (const oldest of this.#passed) {
      if (this.#passedBytes + cached.bytes <= this.#maxBytes / 8) break;
      this.#drop(oldest);
    }
    this.#passed.add(key);
    this.#passedBytes += cached.bytes;
  }

  /** Call it regularly, so that a node without cold readers gets its memory back. */
  expire(): void {
    const nowMs = this.#clock.monotonicMs();
    for (const [key, { atMs }] of this.#failed)
      if (nowMs - atMs >= FAILED_MS) this.#failed.delete(key);
    for (const key of this.#ahead.keys())
      if (nowMs - (this.#cached.get(key)?.usedMs ?? nowMs) >= UNUSED_AHEAD_MS) this.#drop(key);
    for (const [key, { usedMs }] of this.#cached) {
      if (nowMs - usedMs < UNUSED_MS) break;
      this.#drop(key);
    }
  }

  #load<T>(key: string, load: () => Promise<T>, sizeOf: (value: T) => number): Promise<T> {
    const loading = load().then(
      (value) => {
        this.#loading.delete(key);
        this.#add(key, value, sizeOf(value) + ENTRY_BYTES);
        return value;
      },
      (error: unknown) => {
        this.#loading.delete(key);
        this.#failed.set(key, { error, atMs: this.#clock.monotonicMs() });
        throw error;
      },
    );
    this.#loading.set(key, loading);
    return loading;
  }

  /** Even a value that is larger than the cache stays until the next one, so its reader gets it. */
  #add(key: string, value: unknown, bytes: number): void {
    for (const victims of [this.#passed, this.#cached.keys()])
      for (const victim of victims) {
        if (this.#bytes + bytes <= this.#maxBytes) break;
        this.#drop(victim);
      }
    this.#cached.set(key, { value, bytes, usedMs: this.#clock.monotonicMs() });
    this.#bytes += bytes;
  }

  #drop(key: string): void {
    const { bytes } = this.#cached.get(key)!;
    this.#bytes -= bytes;
    this.#cached.delete(key);
    if (this.#passed.delete(key)) this.#passedBytes -= bytes;
    this.#endAhead(key);
  }

  #endAhead(key: string): void {
    this.#aheadBytes -= this.#ahead.get(key) ?? 0;
    this.#ahead.delete(key);
  }
}
