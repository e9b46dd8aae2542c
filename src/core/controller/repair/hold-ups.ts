import type { NodeId } from '../../../base/model/ids.ts';
import type { PartitionImage, TopicImage } from '../../metadata/image.ts';
import { isMoving, targetOf } from '../../metadata/partition-health.ts';
import { minInSyncOf } from '../../metadata/topic-safety.ts';
import type { Situation } from './situation.ts';

/**
 * The replicas that keep a move from ending, as they cannot catch up: their broker is gone, or its
 * disk is full. A move needs all its new replicas in sync, and the topic's minimum in all.
 */
export function holdUpsOf(
  { image, standings }: Situation,
  topic: TopicImage,
  state: PartitionImage,
): NodeId[] {
  if (!isMoving(state)) return [];
  const target = targetOf(state);
  const behind = target.filter(
    (id) =>
      standings.get(id) === 'gone' ||
      (image.degradedBrokers.get(id) === 'full-disk' && !state.isr.includes(id)),
  );
  const minimum = minInSyncOf(image, topic, { replicas: target, adding: [] });
  return target.length - behind.length < minimum
    ? behind
    : behind.filter((id) => state.adding.includes(id));
}
