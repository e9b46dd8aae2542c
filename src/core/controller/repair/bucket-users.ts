import type { NodeId } from '../../../base/model/ids.ts';
import { nodesText } from '../../../base/model/problems.ts';
import type { MetadataImage, TopicImage } from '../../metadata/image.ts';
import { hasRemoteRecords, isTiered } from '../../metadata/tiers.ts';
import type { Evidence, Need, Situation } from './situation.ts';

export const needsBucket = (image: MetadataImage, topic: TopicImage): boolean =>
  isTiered(topic) || hasRemoteRecords(image, topic.topicId);

/**
 * The brokers that could not serve the old records of a tiered topic. None if no broker could: the
 * records that wait for the bucket then need their replicas all the more.
 */
export function idsWithoutBucket(reports: Evidence['reports'] = new Map()): NodeId[] {
  const ids = [...reports].flatMap(([id, { lacksBucket }]) => (lacksBucket ? id : []));
  return ids.length < reports.size ? ids.sort((a, b) => a - b) : [];
}

export function bucketNeeds(situation: Situation): Need[] {
  const { image } = situation;
  const nodeIds = idsWithoutBucket(situation.evidence?.reports);
  if (
    nodeIds.length === 0 ||
    ![...image.topics.values()].some((topic) => needsBucket(image, topic))
  )
    return [];
  return [
    {
      cause: `no replica of a tiered topic moves to ${nodesText(nodeIds)}, which cannot use the bucket`,
      nextStep: 'fix what "varve tier status" names',
      nodeIds,
    },
  ];
}
