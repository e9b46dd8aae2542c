import type { MetadataImage, TopicImage } from '../../metadata/image.ts';
import type { BatchView } from '../../records/batch-view.ts';
import { splitBatches } from '../../records/validate-batch.ts';
import { backupMethods } from '../../rpc/api/services.ts';
import { type Cluster, StaleError } from '../cluster.ts';
import type { Entry } from '../manifest.ts';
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

/** The topics that have a name, or had it at their deletion. */
export const topicsOnceNamed = (image: MetadataImage, wanted: string | undefined): TopicImage[] =>
  [...image.topics.values()].filter(({ name, deletion }) => (deletion?.name ?? name) === wanted);

/**
 * The committed batches of a partition of the cluster. It makes one attempt.
 *
 * @param copied the last chunk of a backup. If the log has lost it, new records may lie before
 *   `from`, so the read begins at the log's start.
 */
export async function* liveBatches(
  cluster: Cluster,
  { name, topicId, partitions, deletion }: TopicImage,
  partition: number,
  from = 0,
  copied?: Entry,
): AsyncIterable<BatchView> {
  const { leader, leaderEpoch } = partitions[partition]!;
  if (leader === null) throw new StaleError(`${name}-${partition} has no leader`);
  const place = { topicId, partition, leaderEpoch, ...(deletion && { mayBeDeleted: true }) };
  const query = { partitions: [{ place, copiedTo: copied?.to ?? 0 }], cutId: '' };
  const ends = await cluster.call(leader, backupMethods.findEnds, query);
  const { startOffset, endOffset, open, copiedEpoch } = ends.partitions[0]!;
  const first = copied === undefined || copied.lastEpoch === copiedEpoch ? from : 0;
  const opened = new Map(open.map((each) => [each.producerId, each.firstOffset]));
  for (let fromOffset = Math.max(first, startOffset); fromOffset < endOffset; ) {
    const request = { place, fromOffset, endOffset, maxBytes: READ_BYTES };
    const { batches } = await cluster.call(leader, backupMethods.readBatches, request);
    for (const batch of splitBatches(batches)) {
      if (batch.baseOffset < (opened.get(batch.producerId) ?? endOffset)) yield batch;
      fromOffset = batch.nextOffset;
    }
  }
}
