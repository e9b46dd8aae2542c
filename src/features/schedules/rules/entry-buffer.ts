import { bodyBytesIn, TARGET_BYTES, type Target } from './stored-records.ts';

/** Entries leave in the order of these two numbers. */
export interface Position {
  readonly dueMs: number;
  /** In the log of the shard. */
  readonly offset: number;
}

/** A record that waits. */
export interface Entry extends Position {
  readonly key: string;
  readonly bodyBytes: number;
  /** Null while a large body is only in the log. */
  readonly body: string | null;
}

/** Larger bodies would leave room for too few entries. */
const KEPT_BODY_BYTES = 1024;
/** Where the fields of an entry begin. Its due time comes first, and its body last. */
const [OFFSET, BODY_BYTES, KEY_BYTES, TARGET] = [8, 16, 20, 24];
const KEY = TARGET + TARGET_BYTES;

const keptOf = (bodyBytes: number): number => (bodyBytes > KEPT_BODY_BYTES ? 0 : bodyBytes);

/** What an entry takes in the buffer. */
export const bufferedBytes = (key: Uint8Array, value: Uint8Array): number =>
  KEY + key.length + keptOf(bodyBytesIn(value));

/**
 * Entries one after the other, each known by the byte at which it begins. As objects they would
 * take several times the memory, as a busy heap grows to four times what it holds.
 */
export class EntryBuffer {
  #bytes = Buffer.alloc(0);
  #view = new DataView(this.#bytes.buffer);
  #used = 0;

  get capacity(): number {
    return this.#bytes.length;
  }

  get used(): number {
    return this.#used;
  }

  /** The caller sees to the capacity. */
  add({ dueMs, offset }: Position, target: Target, key: Uint8Array, value: Uint8Array): number {
    const [at, bodyBytes] = [this.#used, bodyBytesIn(value)];
    this.#view.setFloat64(at, dueMs);
    this.#view.setFloat64(at + OFFSET, offset);
    this.#view.setUint32(at + BODY_BYTES, bodyBytes);
    this.#view.setUint32(at + KEY_BYTES, key.length);
    this.#bytes.write(target, at + TARGET, 'latin1');
    this.#bytes.set(key, at + KEY);
    this.#bytes.set(value.subarray(value.length - keptOf(bodyBytes)), at + KEY + key.length);
    this.#used += this.sizeAt(at);
    return at;
  }

  /** Where the entries begin, in their order. */
  places(): number[] {
    const places = [];
    for (let at = 0; at < this.#used; at += this.sizeAt(at)) places.push(at);
    return places;
  }

  /**
   * Moves these entries to the front, and drops all others. A new buffer each time would leave
   * megabytes that the process never gives back.
   */
  keepOnly(places: readonly number[]): void {
    this.#used = 0;
    for (const at of places) {
      const size = this.sizeAt(at);
      this.#bytes.copyWithin(this.#used, at, at + size);
      this.#used += size;
    }
  }

  /** To no less than it uses. */
  resize(capacity: number): void {
    const bytes = Buffer.alloc(capacity);
    this.#bytes.copy(bytes, 0, 0, this.#used);
    this.#bytes = bytes;
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, capacity);
  }

  targetAt(at: number): Target {
    return this.#bytes.toString('latin1', at + TARGET, at + KEY);
  }

  dueAt(at: number): number {
    return this.#view.getFloat64(at);
  }

  offsetAt(at: number): number {
    return this.#view.getFloat64(at + OFFSET);
  }

  sizeAt(at: number): number {
    const view = this.#view;
    return KEY + view.getUint32(at + KEY_BYTES) + keptOf(view.getUint32(at + BODY_BYTES));
  }

  /** Negative if the first of the two leaves earlier. */
  compare(a: number, b: number): number {
    return this.dueAt(a) - this.dueAt(b) || this.offsetAt(a) - this.offsetAt(b);
  }

  /** @param largeBody its body, if that is not in the buffer */
  entryAt(at: number, largeBody: string | null): Entry {
    const bodyBytes = this.#view.getUint32(at + BODY_BYTES);
    const bodyAt = at + KEY + this.#view.getUint32(at + KEY_BYTES);
    const isLarge = bodyBytes > KEPT_BODY_BYTES;
    return {
      dueMs: this.dueAt(at),
      offset: this.offsetAt(at),
      key: this.#bytes.toString('latin1', at + KEY, bodyAt),
      bodyBytes,
      body: isLarge ? largeBody : this.#bytes.toString('latin1', bodyAt, bodyAt + bodyBytes),
    };
  }
}
