import type { TopicId } from '../../base/model/ids.ts';
import type { MetadataImage, TopicImage } from './image.ts';

/** The change of a topic. `before` or `after` is missing if the topic did not exist. */
export interface TopicChange {
  readonly topicId: TopicId;
  readonly before: TopicImage | undefined;
  readonly after: TopicImage | undefined;
  /** The indexes of new, removed and changed partitions, in rising order. */
  readonly partitions: readonly number[];
  /** Also true at the end of a restore, during which other settings hold. */
  readonly configsChanged: boolean;
}

/**
 * The topics that differ between two images, removed ones first. The cost depends only on what
 * changed, as parts that both images share are skipped.
 */
export function changedTopics(before: MetadataImage, after: MetadataImage): TopicChange[] {
  const gone: TopicChange[] = [];
  const rest: TopicChange[] = [];
  after.topics.forEachChange(before.topics, (topicId, old, current) => {
    const change = {
      topicId,
      before: old,
      after: current,
      partitions: changedPartitions(old, current),
      configsChanged: old?.configs !== current?.configs || old?.restore !== current?.restore,
    };
    // If a topic was deleted and created again, the old one must release its name first.
    (current === undefined ? gone : rest).push(change);
  });
  return [...gone, ...rest];
}

function changedPartitions(
  before: TopicImage | undefined,
  after: TopicImage | undefined,
): number[] {
  const changed: number[] = [];
  if (before?.partitions === after?.partitions) return changed;
  const count = Math.max(before?.partitions.length ?? 0, after?.partitions.length ?? 0);
  for (let index = 0; index < count; index++) {
    if (before?.partitions[index] !== after?.partitions[index]) changed.push(index);
  }
  return changed;
}
