import { Errors, type ProtocolError } from '../../../base/model/errors.ts';
import type { TopicPartition } from '../../../base/model/ids.ts';
import type { GroupState } from '../../group/group-state.ts';
import { readsTopic } from '../../group/offset-rules.ts';
import { isBeingImported } from '../../metadata/backups.ts';
import { type MetadataImage, topicByName, topicState } from '../../metadata/image.ts';

// A topic is closed while a restore or an import fills it, and may still change its offsets. A
// consumer asks for them only once, so one of the two must wait. The command waits while a member
// subscribes to the topic, as that may have other topics to read. Other consumers wait for the command.
// During an import all that ask wait, as an offset that has yet to arrive would look absent.

export const TAKES_NO_OFFSETS: ProtocolError = {
  ...Errors.COORDINATOR_LOAD_IN_PROGRESS,
  message: 'a topic takes no offsets until "varve kafka import --finish" has opened it',
};

export const isClosed = (image: MetadataImage, topic: string): boolean =>
  topicState(topicByName(image, topic)) === 'restoring';

/** Whether only the import that fills a topic may commit the group's offsets. */
export const isReserved = (
  state: GroupState,
  groupId: string,
  image: MetadataImage,
  topic: string,
): boolean => isBeingImported(topicByName(image, topic)) && !isInUse(state, groupId, image, topic);

/** Those partitions of the topics whose offsets a consumer of the group must wait for. */
export function unsettledPartitions(
  state: GroupState,
  groupId: string,
  image: MetadataImage,
  topics: readonly string[],
): TopicPartition[] {
  return [...new Set(topics)].flatMap((topic) => {
    if (!isClosed(image, topic)) return [];
    const known = topicByName(image, topic)!;
    if (!isBeingImported(known) && isInUse(state, groupId, image, topic)) return [];
    return known.partitions.map((_, partition) => ({ topic, partition }));
  });
}

/** A member that has changed its subscription still commits the partitions that it gives up. */
function isInUse(state: GroupState, groupId: string, image: MetadataImage, topic: string): boolean {
  const owners = state.modern.get(groupId)?.owners.get(topicByName(image, topic)!.topicId);
  return (owners?.size ?? 0) > 0 || readsTopic(state, groupId)(topic);
}
