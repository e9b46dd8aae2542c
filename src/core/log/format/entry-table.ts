import { crc32c } from '../../../base/codec/crc32c.ts';
import { assert } from '../../../base/model/assert.ts';

/** Small, because spare room counts against the memory for indexes. */
const GROWTH = 1.25;

/**
 * Index entries of one size, in memory exactly as in their file. Saving writes a slice of the
 * bytes, and loading keeps them.
 */
export class EntryTable {
  readonly entryBytes: number;
  #bytes: Uint8Array;
  #view: DataView;
  #count = 0;
  /** The checksum of the first `#crcCount` entries. `crc` continues from there. */
  #crc = 0;
  #crcCount = 0;

  constructor(entryBytes: number, content: Uint8Array = new Uint8Array(0)) {
    assert(content.length % entryBytes === 0, 'a table holds whole entries');
    this.entryBytes = entryBytes;
    this.#bytes = content;
    this.#view = new DataView(content.buffer, content.byteOffset, content.byteLength);
    this.#count = content.length / entryBytes;
  }

  get count(): number {
    return this.#count;
  }

  get sizeInBytes(): number {
    return this.#count * this.entryBytes;
  }

  /** A view of all allocated memory. An entry begins at `index * entryBytes`. */
  get view(): DataView {
    return this.#view;
  }

  /** The entries from `from` on, as a view. The next change may make it stale. */
  bytesFrom(from: number): Uint8Array {
    return this.#bytes.subarray(from * this.entryBytes, this.sizeInBytes);
  }

  /** Adds an empty entry and returns its position in `view`. */
  push(): number {
    const at = this.sizeInBytes;
    if (at + this.entryBytes > this.#bytes.length)
      this.#resize(Math.ceil(this.#count * GROWTH) + 16);
    this.#count++;
    return at;
  }

  truncate(count: number): void {
    assert(count <= this.#count, 'a table is truncated to less than it holds');
    this.#count = count;
    if (count < this.#crcCount) {
      this.#crc = 0;
      this.#crcCount = 0;
    }
  }

  /** CRC-32C of all entries. */
  crc(): number {
    this.#crc = crc32c(this.bytesFrom(this.#crcCount), this.#crc);
    this.#crcCount = this.#count;
    return this.#crc;
  }

  /** Frees the spare room. */
  shrink(): void {
    this.#resize(this.#count);
  }

  #resize(capacity: number): void {
    const bytes = new Uint8Array(capacity * this.entryBytes);
    bytes.set(this.bytesFrom(0));
    this.#bytes = bytes;
    this.#view = new DataView(bytes.buffer);
  }
}
