import type { NodeId, TopicPartition } from '../../../base/model/ids.ts';
import { start } from '../../../base/model/problems.ts';
import { isActive, type MetadataImage, type TopicImage } from '../../metadata/image.ts';
import type { Finding } from './situation.ts';

/**
 * The partitions of deleted topics that have no leader. Clients do not see them, but they can still
 * be undeleted, so their nodes are neither replaced nor removed.
 */
export function leaderlessDeleted({ topics, brokers }: MetadataImage): Finding[] {
  const found = new Set<TopicImage>();
  const partitions: TopicPartition[] = [];
  const absent = new Set<NodeId>();
  for (const topic of topics.values()) {
    if (topic.deletion === undefined) continue;
    for (const [partition, { leader, replicas }] of topic.partitions.entries()) {
      if (leader !== null) continue;
      found.add(topic);
      partitions.push({ topic: topic.name, partition });
      for (const id of replicas) if (!isActive(brokers.get(id))) absent.add(id);
    }
  }
  const [first, second] = found;
  if (first === undefined) return [];
  // A reader may be allowed to see only some of several topics.
  const purge = `run "varve topic purge ${second ? 'NAME' : `${first.deletion!.name} --id=${first.topicId}`}"`;
  const nodeIds = [...absent].sort((a, b) => a - b);
  return [
    {
      kind: 'deleted-topic-waiting',
      cause: 'the topic is deleted and has no leader, so its nodes cannot be replaced or removed',
      nextStep: nodeIds.length > 0 ? start(nodeIds, `if that is impossible, ${purge}`) : purge,
      nodeIds,
      partitions,
    },
  ];
}
