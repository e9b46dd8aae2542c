/** The place of an item in a `Chain`. */
export interface Link<T> {
  readonly item: T;
  previous: Link<T> | undefined;
  next: Link<T> | undefined;
}

/**
 * A queue from which any item can be removed at once. A `Set` would do that too, but finding its
 * first item takes time in proportion to the items that were removed before it.
 */
export class Chain<T> {
  #first: Link<T> | undefined;
  #last: Link<T> | undefined;
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get first(): T | undefined {
    return this.#first?.item;
  }

  get last(): T | undefined {
    return this.#last?.item;
  }

  push(item: T): Link<T> {
    const link: Link<T> = { item, previous: this.#last, next: undefined };
    if (this.#last === undefined) this.#first = link;
    else this.#last.next = link;
    this.#last = link;
    this.#size++;
    return link;
  }

  /** The link must be in this chain. */
  remove(link: Link<T>): void {
    const { previous, next } = link;
    if (previous === undefined) this.#first = next;
    else previous.next = next;
    if (next === undefined) this.#last = previous;
    else next.previous = previous;
    link.previous = link.next = undefined;
    this.#size--;
  }

  /** The loop may remove the item that it has just got, but no other. */
  *[Symbol.iterator](): Generator<T, undefined> {
    for (let link = this.#first; link !== undefined;) {
      const { item, next } = link;
      yield item;
      link = next;
    }
  }
}
