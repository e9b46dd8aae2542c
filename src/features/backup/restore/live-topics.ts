import { backupMethods } from '../../../base/rpc/api/services.ts';
import { VarveError } from '../../../client/errors.ts';
import { Retry } from '../../../client/retry.ts';
import type { MetadataImage, TopicImage } from '../../../core/metadata/image.ts';
import type { BatchView } from '../../../core/records/batch-view.ts';
import { splitBatches } from '../../../core/records/validate-batch.ts';
import { type Cluster, StaleError } from '../cluster.ts';
import { chunksOf, type Entry } from '../manifest.ts';
import type { SelectedTopic } from './selection.ts';

const READ_BYTES = 4 * 1024 * 1024;
/** A topic that was just deleted opens its logs anew. */
const LEADER_WAIT_MS = 3_000;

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

/** A copy that was purged leaves no other trace than that some restore has completed. */
export const mayHaveHadCopies = ({ restoreEpoch = 0 }: MetadataImage): boolean => restoreEpoch > 0;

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
  topic: TopicImage,
  partition: number,
  from = 0,
  copied?: Entry,
): AsyncIterable<BatchView> {
  const { leader, place, end } = await findEnd(cluster, topic, partition, copied);
  const { startOffset, endOffset, open, copiedEpoch } = end;
  const first = copied === undefined || copied.lastEpoch === copiedEpoch ? from : 0;
  const opened = new Map(open.map((each) => [each.producerId, each.firstOffset]));
  for (let fromOffset = Math.max(first, startOffset); fromOffset < endOffset;) {
    const request = { place, fromOffset, endOffset, maxBytes: READ_BYTES };
    const { batches } = await cluster.call(leader, backupMethods.readBatches, request);
    for (const batch of splitBatches(batches)) {
      if (batch.baseOffset < (opened.get(batch.producerId) ?? endOffset)) yield batch;
      fromOffset = batch.nextOffset;
    }
  }
}

async function findEnd(
  cluster: Cluster,
  { name, topicId, partitions, deletion }: TopicImage,
  partition: number,
  copied: Entry | undefined,
) {
  const { leader, leaderEpoch } = partitions[partition]!;
  if (leader === null) throw new StaleError(`${name}-${partition} has no leader`);
  const place = { topicId, partition, leaderEpoch, ...(deletion && { mayBeDeleted: true }) };
  const query = { partitions: [{ place, copiedTo: copied?.to ?? 0 }], cutId: '' };
  const { partitions: ends } = await cluster.call(leader, backupMethods.findEnds, query);
  return { leader, place, end: ends[0]! };
}

/** What the deleted original tells of the selected records. */
export interface OriginalState {
  /** It has given some of their offsets to other records. */
  readonly hasLost: boolean;
  /** It has them all, and there was no other copy. So no reader has passed over one. */
  readonly isIntact: boolean;
}

export async function compareOriginal(
  cluster: Cluster,
  image: MetadataImage,
  { backup, histories }: SelectedTopic,
): Promise<OriginalState> {
  const topic = image.topics.get(backup.topicId);
  if (topic?.deletion === undefined) return { hasLost: false, isIntact: false };
  const retry = new Retry(cluster.env, { signal: cluster.signal });
  let [hasLost, mayLack] = [false, mayHaveHadCopies(image)];
  for (const [partition, history] of histories.entries()) {
    const last = chunksOf(history).at(-1);
    if (last === undefined) continue;
    const isRead = await tryReading(retry, async () => {
      const { end } = await findEnd(cluster, topic, partition, last);
      hasLost ||= last.to > end.startOffset && end.copiedEpoch !== last.lastEpoch;
      mayLack ||= end.startOffset > history.start;
    });
    mayLack ||= !isRead;
  }
  return { hasLost, isIntact: !hasLost && !mayLack };
}

/**
 * False if the cluster cannot serve the read, which may be the reason for the restore. Reads that
 * share `retry` share one short wait.
 */
export async function tryReading(retry: Retry, read: () => Promise<void>): Promise<boolean> {
  for (; ; await retry.pause()) {
    try {
      await read();
      return true;
    } catch (error) {
      if (!(VarveError.is(error) || error instanceof StaleError)) throw error;
      if (retry.waitedMs >= LEADER_WAIT_MS) return false;
    }
  }
}
