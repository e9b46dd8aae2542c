import { ProtobufReader, type ReadMessage } from './protobuf.ts';

/** An array, or entries that are decoded while a caller iterates over them. */
export interface Entries<T> extends Iterable<T> {
  readonly length: number;
}

/** Messages without entries share it. */
export const NO_ENTRIES: Entries<never> = [];

/**
 * The entries of a repeated field, still encoded. Each is decoded when an iteration reaches it:
 * decoded at once, many small ones would take many times their bytes. The iteration throws
 * `CorruptError` at a malformed entry.
 */
export class EncodedEntries<T> implements Entries<T> {
  readonly length: number;
  readonly #message: Uint8Array;
  readonly #tag: number;
  readonly #read: ReadMessage<T>;

  /** @param message the message that holds `length` entries, each behind this tag */
  constructor(message: Uint8Array, tag: number, length: number, read: ReadMessage<T>) {
    this.#message = message;
    this.#tag = tag;
    this.length = length;
    this.#read = read;
  }

  *[Symbol.iterator](): Iterator<T> {
    const reader = new ProtobufReader(this.#message);
    while (reader.hasMore) {
      const tag = reader.tag();
      if (tag === this.#tag) yield this.#read(reader);
      else reader.skip(tag);
    }
  }
}
