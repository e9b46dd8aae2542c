import type { TopicId } from '../../../base/model/ids.ts';
import { liveTopic, type MetadataImage } from '../../../core/metadata/image.ts';
import type { Facts } from './inspect-target.ts';

/**
 * Whether another run has completed this restore, or a part of it, since the plan was made. The
 * restore epoch alone does not tell, as restores of other topics raise it too.
 *
 * @param begun the topics that this run has begun
 */
export function isSuperseded(
  { basis, selection, options }: Facts,
  begun: ReadonlySet<TopicId>,
  now: MetadataImage,
): boolean {
  if (now.restoreEpoch === basis.restoreEpoch) return false;
  const names = new Set(selection.topics.map(({ name }) => name));
  const named = (image: MetadataImage): TopicId[] =>
    [...image.topics.values()].flatMap(({ name, deletion, topicId }) =>
      names.has(deletion?.name ?? name) ? topicId : [],
    );
  const own = [...begun, ...named(basis).filter((id) => isClosed(basis, id))];
  // A whole restore was planned for a cluster that nobody had used.
  if (own.length === 0 && options.topic === undefined) return true;
  const added = named(now).filter((id) => !basis.topics.has(id));
  return ![...own, ...added].every((id) => isClosed(now, id));
}

const isClosed = (image: MetadataImage, topicId: TopicId): boolean =>
  liveTopic(image, topicId)?.restore?.isRunning === true;
