import { nodesText, type Problem, problem } from '../../base/model/problems.ts';
import type { ClusterSurvey } from '../api/admin-cluster.ts';
import { type Remedies, returnSteps } from './running-nodes.ts';

/** The fewest voters that survive the loss of one. */
const FEWEST_VOTERS = 3;

/**
 * Fails if one more stop would end a quorum that survives it at full strength. A quorum that never
 * could is the controller's to warn of, as only it knows who should vote.
 */
export function* ofQuorum(
  { quorum, brokers }: ClusterSurvey,
  remedies: Remedies,
): Iterable<Problem> {
  if (quorum === undefined) return;
  const { voterIds, unheardIds, vacantIds } = quorum;
  const fullCount = voterIds.length + vacantIds.length;
  const absentIds = voterIds.filter(
    (id) =>
      unheardIds.includes(id) || brokers.some((each) => each.nodeId === id && !each.isInService),
  );
  const liveCount = voterIds.length - absentIds.length;
  if (fullCount < FEWEST_VOTERS || liveCount - 1 > voterIds.length / 2) return;
  const nodeIds = [...absentIds, ...vacantIds].sort((a, b) => a - b);
  const removals = absentIds.map((id) => `"varve quorum remove-voter ${id}"`);
  const otherwise =
    liveCount >= FEWEST_VOTERS
      ? `if that is impossible, run ${removals.join(' and ')}`
      : 'if that is impossible, another node must get the vote';
  yield problem('no-voter-to-spare', {
    cause: `only ${liveCount} of ${fullCount} voters take part, so one more stop would end the quorum; it lacks ${nodesText(nodeIds)}`,
    nextStep: [...returnSteps(nodeIds, remedies), otherwise, 'stop no other node'].join('; '),
    nodeIds,
  });
}
