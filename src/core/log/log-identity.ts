import { partitionName, type TopicId, type TopicPartition } from '../../base/model/ids.ts';

/** Which log this is, and where its files are. */
export interface LogIdentity {
  readonly topicPartition: TopicPartition;
  readonly topicId: TopicId;
  /** The data directory, and the folder of the log in it. */
  readonly root: string;
  readonly folder: string;
}

export function logIdentity(
  root: string,
  topicPartition: TopicPartition,
  topicId: TopicId,
): LogIdentity {
  return { topicPartition, topicId, root, folder: `${root}/${partitionName(topicPartition)}` };
}

/** The id of a log, which does not change when the log is renamed. */
export const idOf = ({
  topicId,
  topicPartition,
}: Pick<LogIdentity, 'topicId' | 'topicPartition'>): string =>
  `${topicId}/${topicPartition.partition}`;
