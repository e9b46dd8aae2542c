import type { MetadataImage, TopicImage } from '../../metadata/image.ts';
import type { BatchView } from '../../records/batch-view.ts';
import { splitBatches } from '../../records/validate-batch.ts';
import { backupMethods } from '../../rpc/api/services.ts';
import { type Cluster, StaleError } from '../cluster.ts';
import type { SelectedTopic } from './selection.ts';

const READ_BYTES = 4 * 1024 * 1024;

/** A topic of the cluster that has the records of a selected one, up to these offsets. */
export interface Relative {
  readonly topic: TopicImage;
  readonly ends: readonly number[];
}

/** The original, deleted or not, and the topics that were restored from it. */
export const relativesOf = (image: MetadataImage, { backup, limits }: SelectedTopic): Relative[] =>
  [...image.topics.values()].flatMap((topic) => {
    const origin = topic.restore?.origins.find(({ topicId }) => topicId === backup.topicId);
    if (topic.restore?.isRunning || (topic.topicId !== backup.topicId && !origin)) return [];
    const ends = limits.map(({ end }, at) => (origin ? Math.min(end, origin.ends[at] ?? 0) : end));
    return { topic, ends };
  });

/**
 * Whether work went on in another topic with these records after a relative was deleted. Then no
 * single topic shows all that groups and queues have finished.
 */
export function hasSplitProgress(image: MetadataImage, selected: SelectedTopic): boolean {
  const { backup, name } = selected;
  const family = new Set([backup, ...backup.origins].map(({ topicId }) => topicId));
  const relatives = new Set(relativesOf(image, selected).map(({ topic }) => topic));
  return [...image.topics.values()]
    .filter(({ deletion, restore }) => deletion?.name === name && !restore?.isRunning)
    .filter((each) =>
      [each, ...(each.restore?.origins ?? [])].some(({ topicId }) => family.has(topicId)),
    )
    .sort((a, b) => a.deletion!.deletedAtMs - b.deletion!.deletedAtMs)
    .slice(0, -1)
    .some((each) => relatives.has(each));
}

/** The committed batches of a partition of the cluster. It makes one attempt. */
export async function* liveBatches(
  cluster: Cluster,
  { name, topicId, partitions }: TopicImage,
  partition: number,
  from = 0,
): AsyncIterable<BatchView> {
  const { leader, leaderEpoch } = partitions[partition]!;
  if (leader === null) throw new StaleError(`${name}-${partition} has no leader`);
  const place = { topicId, partition, leaderEpoch };
  const query = { partitions: [{ place, copiedTo: 0 }], cutId: '' };
  const ends = await cluster.call(leader, backupMethods.findEnds, query);
  const { startOffset, endOffset, open } = ends.partitions[0]!;
  const opened = new Map(open.map((each) => [each.producerId, each.firstOffset]));
  for (let fromOffset = Math.max(from, startOffset); fromOffset < endOffset; ) {
    const request = { place, fromOffset, endOffset, maxBytes: READ_BYTES };
    const { batches } = await cluster.call(leader, backupMethods.readBatches, request);
    for (const batch of splitBatches(batches)) {
      if (batch.baseOffset < (opened.get(batch.producerId) ?? endOffset)) yield batch;
      fromOffset = batch.nextOffset;
    }
  }
}
