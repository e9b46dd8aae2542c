import { hiddenName } from '../../../base/model/hidden-name.ts';
import { COORDINATOR_TOPICS, type TopicImage } from '../../metadata/image.ts';
import type { RenameTopicRecord, TopicDeletion } from '../../metadata/metadata-records.ts';

export type KeptPeriod = Omit<TopicDeletion, 'name'>;

/**
 * A coordinator makes its topic anew at once, and its old state would contradict all that has
 * happened since. A topic that is being restored has nothing that its backup lacks.
 */
export const canBeKept = ({ name, restore }: TopicImage): boolean =>
  !COORDINATOR_TOPICS.has(name) && restore?.isRunning !== true;

/**
 * Frees the name of a topic and hides it from clients. Its replicas stay, and so do the sets of
 * those that may lead.
 */
export const hideTopic = (
  { topicId, name, formerNames = [], namedFrom = [] }: TopicImage,
  { deletedAtMs, purgeAtMs, deletedBy }: KeptPeriod,
): RenameTopicRecord => ({
  type: 'rename-topic',
  topicId,
  name: hiddenName(name, topicId),
  namedFrom,
  formerNames: [...formerNames, name],
  deletion: {
    name,
    deletedAtMs,
    purgeAtMs,
    ...(deletedBy && { deletedBy }),
  },
});
