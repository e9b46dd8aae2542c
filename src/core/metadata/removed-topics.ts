import type { TopicId } from '../../base/model/ids.ts';
import { PersistentMap } from '../../base/model/persistent-map.ts';

/** How many removed topics are remembered. The oldest is forgotten first. */
export const REMOVED_TOPICS_LIMIT = 10_000;

/**
 * The ids of removed topics, oldest first. Immutable.
 *
 * A broker may delete the folder of a removed topic. The folder of an unknown topic is only set
 * aside, as this node may have lost the metadata about it. So forgetting an id is safe: a folder
 * may stay too long, but is never deleted too early.
 */
export class RemovedTopics implements Iterable<TopicId> {
  readonly #numbers: PersistentMap<TopicId, number>;
  /** By a number that rises with each removal. There are no gaps before `#next`. */
  readonly #ids: PersistentMap<number, TopicId>;
  readonly #next: number;

  /** Makes an empty set. Only this class passes arguments. */
  constructor(
    numbers: PersistentMap<TopicId, number> = new PersistentMap(),
    ids: PersistentMap<number, TopicId> = new PersistentMap(),
    next = 0,
  ) {
    this.#numbers = numbers;
    this.#ids = ids;
    this.#next = next;
  }

  get size(): number {
    return this.#ids.size;
  }

  /** Empty if there is none. */
  get last(): string {
    return this.#ids.get(this.#next - 1) ?? '';
  }

  has(id: TopicId): boolean {
    return this.#numbers.has(id);
  }

  add(id: TopicId): RemovedTopics {
    if (this.has(id)) return this;
    let numbers = this.#numbers.set(id, this.#next);
    let ids = this.#ids.set(this.#next, id);
    if (ids.size > REMOVED_TOPICS_LIMIT) {
      const oldest = this.#next - REMOVED_TOPICS_LIMIT;
      numbers = numbers.delete(ids.get(oldest)!);
      ids = ids.delete(oldest);
    }
    return new RemovedTopics(numbers, ids, this.#next + 1);
  }

  *[Symbol.iterator](): Iterator<TopicId> {
    for (let number = this.#next - this.size; number < this.#next; number++) {
      yield this.#ids.get(number)!;
    }
  }
}
