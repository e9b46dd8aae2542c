import { argumentError } from '../errors.ts';
import { type Key, shownKey } from './key-codec.ts';

/** A write follows its read soon, so the oldest are forgotten. */
const MAX_KEYS = 50_000;

/**
 * The values of a client's tables that a schema has read without some of their fields. A `put` that builds
 * on one would delete those, and a newer version of the service may have written them.
 */
export class PartialReads {
  /** The versions, by the name of the key. */
  #newer = new Map<string, number>();
  #older = new Map<string, number>();

  /** The newest read of a key counts, as a client may have several schemas for one table. */
  note(name: string, version: number, isPartial: boolean): void {
    if (!isPartial) {
      for (const each of [this.#newer, this.#older]) each.delete(name);
      return;
    }
    if (this.#newer.size >= MAX_KEYS) [this.#older, this.#newer] = [this.#newer, new Map()];
    this.#newer.set(name, version);
  }

  checkPut(key: Key, expected: unknown): void {
    const version = this.#newer.get(key.name) ?? this.#older.get(key.name);
    if (version === undefined || version !== expected) return;
    throw argumentError(
      `the value of key ${shownKey(key)} has fields that the table's schema drops, and this \`put\` would delete them; keep them with a loose object, or name them in the schema to remove them`,
    );
  }
}
