import type { NodeId, TopicPartition } from '../../../base/model/ids.ts';
import { nodesText, start } from '../../../base/model/problems.ts';
import type { Planning } from '../../placement/balance.ts';
import { balancingNeeds } from './balancing.ts';
import { bucketNeeds } from './bucket-users.ts';
import { emptyDiskNeeds } from './empty-disks.ts';
import { holdUpsOf } from './hold-ups.ts';
import { rebuildNeeds } from './rebuilds.ts';
import type { Need, Situation } from './situation.ts';
import { voteNeeds } from './votes.ts';
import { nameOf } from './workspace.ts';

/**
 * All that automatic repair has to do, the most urgent first. The first step among them is the next.
 * Pure, and it remembers nothing, so any controller can go on where another has stopped.
 */
export function* needsOf(situation: Situation): Planning<Need[]> {
  const needs = [
    ...emptyDiskNeeds(situation),
    ...voteNeeds(situation),
    ...bucketNeeds(situation),
    ...(yield* rebuildNeeds(situation)),
    ...markedNeeds(situation),
  ];
  const isBalancing = situation.repairMode === 'balance' && !needs.some(({ step }) => step);
  return isBalancing ? [...needs, ...(yield* balancingNeeds(situation))] : needs;
}

/** The partitions that move automatically, and those that are held. */
function markedNeeds(situation: Situation): Need[] {
  const partitions: TopicPartition[] = [];
  const held: TopicPartition[] = [];
  const heldIds = new Set<NodeId>();
  for (const topic of situation.image.topics.values()) {
    for (const [index, { heldFor, isAutomatic }] of topic.marks ?? []) {
      for (const node of heldFor) heldIds.add(node);
      if (heldFor.length > 0) held.push(nameOf({ topic, index }));
      // The rebuilds name a move that is held up.
      else if (isAutomatic && holdUpsOf(situation, topic, topic.partitions[index]!).length === 0)
        partitions.push(nameOf({ topic, index }));
    }
  }
  const nodeIds = [...heldIds].sort((a, b) => a - b);
  return [
    {
      cause: 'the controller is copying replicas to other brokers',
      nextStep:
        '"varve partition describe" shows how far they are; if that takes too long, raise reassignment.throttled.rate',
      partitions,
      isUnderWay: true,
    },
    {
      cause: `${nodesText(nodeIds)} may have records that the leader lacks, so partitions are held: they are not rebuilt or balanced, and no move deletes those replicas`,
      nextStep: start(
        nodeIds,
        `then resolve any conflict that health names, or give those records up with "varve broker drain ${nodeIds.join(' ')}"`,
      ),
      partitions: held,
      nodeIds,
    },
  ].filter((need) => need.partitions.length > 0);
}
