import type { NodeId } from '../../../base/model/ids.ts';
import { start } from '../../../base/model/problems.ts';
import { awaitedVotersOf } from '../../metadata/repair.ts';
import { overlap } from '../../placement/rule.ts';
import type { QuorumMember } from '../api/quorum-api.ts';
import { brokersOf, isFit, type Need, type Situation, type Step, voterIdsOf } from './situation.ts';

/**
 * Passes the vote of a node that is gone to an observer. The debt is recorded first, so that a new
 * controller goes on with it. Then the voter is removed, and then its heir is promoted: the other
 * order would raise the majority while a voter is dead. The number of voters is never chosen here.
 */
export function voteNeeds(situation: Situation): Need[] {
  const { image, members, standings } = situation;
  const owed = image.repair?.owedVote;
  if (owed !== undefined) return [payOff(situation, owed.fromId, owed.heirId)];
  // The vote of a data directory that was given up waits for its replacement, which may never come.
  const withVote = new Set([...voterIdsOf(situation), ...awaitedVotersOf(image)]);
  const isHeardOf = (id: NodeId): boolean =>
    members.some((member) => member.nodeId === id && member.isHeardOf);
  return [...standings]
    .filter(([id, standing]) => standing === 'gone' && withVote.has(id) && !isHeardOf(id))
    .map(([id]) =>
      withVote.size % 2 === 0 ? surplus(id) : withHeir(situation, id, heirsOf(situation, id)),
    );
}

/** An even number tolerates no more faults than one fewer, so an operator is likely within a change. */
const surplus = (fromId: NodeId): Need => ({
  cause: `voter ${fromId} is gone, and its vote does not pass on, as the number of voters is even`,
  nextStep: start([fromId], `if that is impossible, run "varve quorum remove-voter ${fromId}"`),
  nodeIds: [fromId],
});

function payOff(situation: Situation, fromId: NodeId, heirId: NodeId): Need {
  const voterOf = (id: NodeId): QuorumMember | undefined =>
    situation.members.find(({ nodeId, role }) => nodeId === id && role === 'voter');
  const from = voterOf(fromId);
  if (from ? from.isHeardOf : voterOf(heirId))
    return passing(fromId, heirId, { kind: 'settle-vote' });
  // Once the voter is removed, any heir is better than none, so it need not prove itself again.
  const heirs = heirsOf(situation, fromId, from === undefined ? heirId : undefined);
  const heir = heirs.find(({ nodeId }) => nodeId === heirId);
  if (heir === undefined) return withHeir(situation, fromId, heirs);
  const step: Step = from
    ? { kind: 'remove-voter', member: from }
    : { kind: 'promote', member: heir };
  return passing(fromId, heirId, step);
}

function withHeir(situation: Situation, fromId: NodeId, [heir]: readonly QuorumMember[]): Need {
  if (heir !== undefined)
    return passing(fromId, heir.nodeId, {
      kind: 'owe-vote',
      fromId,
      heirId: heir.nodeId,
    });
  const rack = situation.image.brokers.get(fromId)?.rack;
  return {
    cause: `voter ${fromId} is gone, and no observer in service can take its vote with the same spread`,
    nextStep: start(
      [fromId],
      `if that is impossible, start a new node ${rack ? `in rack ${rack}` : 'on another machine'}`,
    ),
    nodeIds: [fromId],
  };
}

const passing = (fromId: NodeId, heirId: NodeId, step: Step): Need => ({
  cause: `voter ${fromId} has been gone, and node ${heirId} can take its vote`,
  nextStep: start(
    [fromId],
    `if that is impossible, run "varve quorum remove-voter ${fromId}" and "varve quorum add-voter ${heirId}"`,
  ),
  nodeIds: [fromId],
  step,
});

/**
 * The observers that keep the spread of the voters, the best first.
 *
 * @param chosenId one that only has to answer
 */
function heirsOf(situation: Situation, fromId: NodeId, chosenId?: NodeId): QuorumMember[] {
  const { members, image } = situation;
  const layout = brokersOf(situation);
  const others = voterIdsOf(situation)
    .filter((id) => id !== fromId)
    .map((id) => layout.broker(id));
  const shared = (nodeId: NodeId): number => overlap(others, layout.broker(nodeId));
  const canInherit = ({ nodeId, role, directoryId, isHeardOf }: QuorumMember): boolean => {
    const broker = image.brokers.get(nodeId);
    const isThere =
      isHeardOf &&
      broker?.directoryId === directoryId &&
      (nodeId === chosenId || isFit(situation, broker));
    return role !== 'voter' && isThere && shared(nodeId) <= shared(fromId);
  };
  return members
    .filter(canInherit)
    .sort((a, b) => shared(a.nodeId) - shared(b.nodeId) || a.nodeId - b.nodeId);
}
