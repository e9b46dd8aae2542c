/**
 * Holds items that come and go quickly, each under a number that is used again afterwards.
 *
 * A `Map` or `Set` would be simpler. But V8 replaces its table again and again, and the old tables
 * keep removed items until the next full collection. That took a quarter of the time of an append.
 */
export class Slots<T> {
  readonly #items: (T | undefined)[] = [];
  readonly #free: number[] = [];

  get size(): number {
    return this.#items.length - this.#free.length;
  }

  /** Returns the number of the item. */
  add(item: T): number {
    const slot = this.#free.pop() ?? this.#items.length;
    this.#items[slot] = item;
    return slot;
  }

  at(slot: number): T | undefined {
    return this.#items[slot];
  }

  /** Undefined if no item has that number. */
  remove(slot: number): T | undefined {
    const item = this.#items[slot];
    if (item === undefined) return undefined;
    this.#items[slot] = undefined;
    this.#free.push(slot);
    // The memory of a burst is given back.
    if (this.size === 0) this.#items.length = this.#free.length = 0;
    return item;
  }

  /** In any order. */
  *[Symbol.iterator](): Generator<T, undefined> {
    for (const item of this.#items) if (item !== undefined) yield item;
  }
}
