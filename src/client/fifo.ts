/** A queue with O(1) operations at both ends; `Array.shift` moves all remaining items. */
export class Fifo<T> {
  #items: (T | undefined)[] = [];
  #head = 0;

  get size(): number {
    return this.#items.length - this.#head;
  }

  peek(): T | undefined {
    return this.#items[this.#head];
  }

  push(item: T): void {
    this.#items.push(item);
  }

  shift(): T | undefined {
    if (this.#head === this.#items.length) return undefined;
    const item = this.#items[this.#head];
    this.#items[this.#head] = undefined;
    this.#head++;
    // Compacts the array once half of it is consumed, and not for every item of a short queue.
    if (this.#head >= 16 && this.#head * 2 > this.#items.length) {
      this.#items = this.#items.slice(this.#head);
      this.#head = 0;
    }
    return item;
  }

  /** Removes the matching items, and keeps the order of the rest. */
  remove(isUnwanted: (item: T) => boolean): void {
    this.#items = this.#items.slice(this.#head).filter((item) => !isUnwanted(item as T));
    this.#head = 0;
  }

  *[Symbol.iterator](): Generator<T, undefined> {
    for (let at = this.#head; at < this.#items.length; at++) yield this.#items[at] as T;
  }

  toArray(): T[] {
    return this.#items.slice(this.#head) as T[];
  }
}
