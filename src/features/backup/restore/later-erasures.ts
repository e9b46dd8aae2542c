import type { Marker } from '../erasures.ts';
import { chunksOf, type TopicBackup } from '../manifest.ts';
import type { SelectedTopic } from './selection.ts';

/** When each key of a partition was erased, by the `textOf` the key. */
export type ErasedSince = ReadonlyMap<string, number>;

/**
 * Picks, from the markers in other copies of a store's partition, those that came after all of its
 * records. An older one would take the events that its key has got since.
 */
export class LaterErasures {
  readonly keys: Map<string, number> = new Map();
  readonly store: SelectedTopic;
  readonly partition: number;
  readonly #own: ReadonlyMap<string, Marker>;
  readonly #lastEpoch: number;
  readonly #lastMs: number;

  /** @param own the last marker of each key that the partition has itself */
  constructor(
    store: SelectedTopic,
    partition: number,
    backupMs: number,
    own: ReadonlyMap<string, Marker> = new Map(),
  ) {
    this.store = store;
    this.partition = partition;
    this.#own = own;
    const chunks = chunksOf(store.histories[partition]!);
    this.#lastEpoch = chunks.at(-1)?.lastEpoch ?? -1;
    const latestMs = chunks.reduce((latest, each) => Math.max(latest, each.latestMs), -1);
    this.#lastMs = Math.min(backupMs, latestMs);
  }

  add(
    { topicId, origins }: Pick<TopicBackup, 'topicId' | 'origins'>,
    markers: Iterable<[string, Marker]> = [],
  ): void {
    const { backup, histories } = this.store;
    const { stable } = histories[this.partition]!;
    const isOriginal = topicId === backup.topicId;
    const origin = origins.find((each) => each.topicId === backup.topicId);
    const hasAll = isOriginal || (origin?.ends[this.partition] ?? 0) >= stable;
    for (const [key, { offset, leaderEpoch, timeMs }] of markers) {
      const own = this.#own.get(key);
      const isLater =
        (hasAll && offset >= stable && offset !== own?.offset) ||
        // After an unclean election it may have the offset of a lost record.
        (isOriginal && leaderEpoch > this.#lastEpoch) ||
        (timeMs >= this.#lastMs && timeMs > (own?.timeMs ?? -1));
      if (isLater) this.keys.set(key, Math.max(timeMs, this.keys.get(key) ?? -1));
    }
  }
}
