import { keptFromMove } from '../../metadata/repair-state.ts';
import type { NodeId, TopicPartition } from '../../model/ids.ts';
import { nodesText } from '../../model/problems.ts';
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
  const held: TopicPartition[] = [];
  const keptIds = new Set<NodeId>();
  for (const { name: topic, marks: all, partitions: states } of image.topics.values()) {
    for (const [partition, marks] of all ?? []) {
      const kept = keptFromMove(marks, states[partition]!.removing, states[partition]!.isr);
      for (const node of kept) keptIds.add(node);
      if (marks.isAutomatic) (kept.length > 0 ? held : partitions).push({ topic, partition });
    }
  }
  const nodeIds = [...keptIds];
  return [
    {
      cause: 'the controller is copying replicas to other brokers',
      nextStep:
        '"varve partition describe" shows how far they are; if that takes too long, raise reassignment.throttled.rate',
      partitions,
      isUnderWay: true,
    },
    {
      cause: `an automatic move cannot end, as ${nodesText(nodeIds)} may have records that the leader lacks`,
      nextStep: `start ${nodesText(nodeIds)}, or give those records up with "varve broker drain ${nodeIds.join(' ')}"`,
      partitions: held,
      nodeIds,
    },
  ].filter((need) => need.partitions.length > 0);
}
