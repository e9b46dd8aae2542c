import type { TopicPartition } from '../../model/ids.ts';
import type { Planning } from '../../placement/balance.ts';
import { balancingNeeds } from './balancing.ts';
import { emptyDiskNeeds } from './empty-disks.ts';
import { rebuildNeeds } from './rebuilds.ts';
import type { Need, Situation } from './situation.ts';
import { voteNeeds } from './votes.ts';

/**
 * All that automatic repair has to do, the most urgent first. The first step among them is the next.
 * Pure, and it remembers nothing, so any controller can go on where another has stopped.
 */
export function* needsOf(situation: Situation): Planning<Need[]> {
  const needs = [
    ...emptyDiskNeeds(situation),
    ...voteNeeds(situation),
    ...(yield* rebuildNeeds(situation)),
    ...movesUnderWay(situation),
  ];
  const isBalancing = situation.repairMode === 'balance' && !needs.some(({ step }) => step);
  return isBalancing ? [...needs, ...(yield* balancingNeeds(situation))] : needs;
}

function movesUnderWay({ image }: Situation): Need[] {
  const partitions: TopicPartition[] = [];
  for (const { name: topic, marks } of image.topics.values())
    for (const [partition, { isAutomatic }] of marks ?? [])
      if (isAutomatic) partitions.push({ topic, partition });
  if (partitions.length === 0) return [];
  return [
    {
      cause: 'the controller is copying replicas to other brokers',
      nextStep:
        '"varve partition describe" shows how far they are; if that takes too long, raise reassignment.throttled.rate',
      partitions,
      isUnderWay: true,
    },
  ];
}
