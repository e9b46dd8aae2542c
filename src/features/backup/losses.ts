import { COORDINATOR_TOPICS } from '../../core/metadata/image.ts';
import { folderOf, type Manifest, partitionsOf, type TopicBackup } from './manifest.ts';

export interface TopicLoss {
  readonly topic: string;
  /** The number of lost offsets. Compaction and transactions leave fewer records. */
  readonly records: number;
}

const ownTopics = (manifest: Manifest | undefined): TopicBackup[] =>
  manifest?.topics.filter(({ name }) => !COORDINATOR_TOPICS.has(name)) ?? [];

/** The topics with records that came and went between two backups. */
export function topicsWithGaps(older: Manifest | undefined, newer: Manifest): string[] {
  const known = partitionsOf(ownTopics(older));
  return ownTopics(newer)
    .filter(({ topicId }) => known.has(folderOf(topicId, 0)))
    .filter(({ topicId, partitions }) =>
      partitions.some(({ start }, at) => start > (known.get(folderOf(topicId, at))?.end ?? 0)),
    )
    .map(({ name }) => name);
}

/** Counts the offsets that some backups have together. */
export class Coverage {
  /** The lowest offset so far, by the folder of its partition. */
  readonly #starts = new Map<string, number>();
  readonly #byTopic = new Map<string, number>();

  /** The newest must come first. */
  add(manifest: Manifest | undefined): void {
    for (const { name, topicId, partitions } of ownTopics(manifest))
      for (const [at, { start, end }] of partitions.entries()) {
        const folder = folderOf(topicId, at);
        const more = Math.min(end, this.#starts.get(folder) ?? end) - start;
        if (more <= 0) continue;
        this.#starts.set(folder, start);
        this.#byTopic.set(name, (this.#byTopic.get(name) ?? 0) + more);
      }
  }

  /** What a part of these backups lacks. */
  beyond(part: Coverage): TopicLoss[] {
    return [...this.#byTopic]
      .map(([topic, all]) => ({ topic, records: all - (part.#byTopic.get(topic) ?? 0) }))
      .filter(({ records }) => records > 0);
  }
}
