import { Fifo } from '../fifo.ts';

/** Items that run in order within each key. Pure. */
export class KeyedQueue<T extends { readonly orderKey: string | undefined }> {
  /** For each key whose first item is ready or taken: the items behind it. */
  readonly #behind = new Map<string, Fifo<T>>();
  readonly #ready = new Fifo<T>();
  #size = 0;

  /** Items that were added and are not done. */
  get size(): number {
    return this.#size;
  }

  get hasReady(): boolean {
    return this.#ready.size > 0;
  }

  /** An item without a key waits for no other. */
  add(item: T): void {
    this.#size++;
    const { orderKey } = item;
    const behind = orderKey === undefined ? undefined : this.#behind.get(orderKey);
    (behind ?? this.#ready).push(item);
    if (orderKey !== undefined && behind === undefined) this.#behind.set(orderKey, new Fifo());
  }

  /** The item that has been ready for longest. Its key waits until it is `done`. */
  take(): T | undefined {
    return this.#ready.shift();
  }

  done({ orderKey }: T): void {
    this.#size--;
    if (orderKey === undefined) return;
    const next = this.#behind.get(orderKey)!.shift();
    if (next === undefined) this.#behind.delete(orderKey);
    else this.#ready.push(next);
  }

  /** Removes items that wait behind another one. */
  removeWaiting(isUnwanted: (item: T) => boolean): void {
    for (const behind of this.#behind.values()) {
      this.#size -= behind.size;
      behind.remove(isUnwanted);
      this.#size += behind.size;
    }
  }
}
