import { topicByName, topicState } from '../../../core/metadata/image.ts';
import type { Partition } from '../../../core/replication/partition.ts';
import type { QueueDeps } from './queue-deps.ts';

export interface LedTopic {
  /** The partitions that this broker leads. */
  readonly led: readonly Partition[];
  readonly partitionCount: number;
}

export function ledTopic(
  { nodeId, replicas }: Pick<QueueDeps, 'nodeId' | 'replicas'>,
  name: string,
): LedTopic {
  const known = topicByName(replicas.image, name);
  const all = known?.partitions ?? [];
  const led = (topicState(known) === 'restoring' ? [] : all).flatMap(({ leader }, index) => {
    const partition = leader === nodeId ? replicas.partition(name, index) : undefined;
    return partition?.isLed ? partition : [];
  });
  return { led, partitionCount: all.length };
}
