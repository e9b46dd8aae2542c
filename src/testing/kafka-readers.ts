import type { Caller } from '../base/model/caller.ts';
import { partitionName, type TopicPartition } from '../base/model/ids.ts';

/** A connection that fetches a partition. */
export interface KafkaReader {
  /** The offset of its first fetch, if its client had looked that up as the end. Otherwise 0. */
  readonly skippedTo: number;
  readonly readsAborted: boolean;
}

const keyOf = (clientId: string, place: TopicPartition): string =>
  `${partitionName(place)} ${clientId}`;

/**
 * Notes how Kafka clients read. Some commit only after a record, so their group's offsets do not
 * show that they have started at the end. A fetch names its client id, but not its group.
 *
 * It is a `ReadObserver`. Importing that would put the broker's types into `varve/testing`.
 */
export class KafkaReaders {
  readonly #ends = new Map<string, Set<number>>();
  readonly #connections = new Map<AbortSignal, Map<string, KafkaReader>>();

  foundEnd({ clientId }: Caller, place: TopicPartition, offset: number): void {
    const key = keyOf(clientId, place);
    this.#ends.set(key, (this.#ends.get(key) ?? new Set<number>()).add(offset));
  }

  fetching(caller: Caller, place: TopicPartition, offset: number, readsAborted: boolean): void {
    const { signal, clientId } = caller;
    if (signal.aborted) return;
    if (!this.#connections.has(signal)) {
      this.#connections.set(signal, new Map());
      signal.addEventListener('abort', () => this.#connections.delete(signal));
    }
    const readers = this.#connections.get(signal)!;
    const key = keyOf(clientId, place);
    const first = readers.get(key)?.skippedTo ?? (this.#ends.get(key)?.has(offset) ? offset : 0);
    // A consumer may seek back.
    readers.set(key, { skippedTo: Math.min(first, offset), readsAborted });
  }

  of(clientId: string, place: TopicPartition): KafkaReader[] {
    return [...this.#connections.values()].flatMap(
      (each) => each.get(keyOf(clientId, place)) ?? [],
    );
  }
}
