import { keptFromMove } from '../../metadata/repair-state.ts';
import type { NodeId, TopicPartition } from '../../model/ids.ts';
import { nodesText } from '../../model/problems.ts';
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
    ...movesUnderWay(situation),
  ];
  const isBalancing = situation.repairMode === 'balance' && !needs.some(({ step }) => step);
  return isBalancing ? [...needs, ...(yield* balancingNeeds(situation))] : needs;
}

function movesUnderWay(situation: Situation): Need[] {
  const partitions: TopicPartition[] = [];
  const held: TopicPartition[] = [];
  const keptIds = new Set<NodeId>();
  for (const topic of situation.image.topics.values()) {
    for (const [index, marks] of topic.marks ?? []) {
      const state = topic.partitions[index]!;
      const kept = keptFromMove(marks, state.removing, state.isr);
      for (const node of kept) keptIds.add(node);
      if (kept.length > 0) held.push(nameOf({ topic, index }));
      // The rebuilds name a move that is held up.
      else if (marks.isAutomatic && holdUpsOf(situation, topic, state).length === 0)
        partitions.push(nameOf({ topic, index }));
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
      cause: `a move cannot end, as ${nodesText(nodeIds)} may have records that the leader lacks`,
      nextStep: `start ${nodesText(nodeIds)} and resolve any conflict that health names, or give those records up with "varve broker drain ${nodeIds.join(' ')}"`,
      partitions: held,
      nodeIds,
    },
  ].filter((need) => need.partitions.length > 0);
}
