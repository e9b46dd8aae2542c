import type { NodeId } from '../../../base/model/ids.ts';
import { nodesText, start } from '../../../base/model/problems.ts';
import { awaitedVotersOf } from '../../metadata/repair.ts';
import type { Broker, Layout } from '../../placement/layout.ts';
import { overlap } from '../../placement/rule.ts';
import { majorityOf } from '../../raft/majority.ts';
import { type Finding, type Situation, voterIdsOf } from './situation.ts';

/** What would make the next fault worse for the metadata quorum. */
export const voterWeaknesses = (
  situation: Situation,
  layout: Layout,
  listedIds: readonly NodeId[],
): Finding[] => [
  ...missingVoters(situation),
  ...fewVoters(situation, layout),
  ...outdatedList(situation, listedIds),
  ...crowdedVoters(situation, layout),
];

/** As after a dead voter was removed by hand. A node on its own is not expected to survive a stop. */
function fewVoters(situation: Situation, layout: Layout): Finding[] {
  const { members, image } = situation;
  const voterIds = voterIdsOf(situation);
  const isVoteOnItsWay = image.repair?.owedVote !== undefined || awaitedVotersOf(image).length > 0;
  if (voterIds.length > 2 || image.brokers.size < 2 || isVoteOnItsWay) return [];
  const places = voterIds.map((id) => layout.broker(id));
  const [heir] = members
    .filter(({ role }) => role !== 'voter')
    .map(({ nodeId }) => layout.broker(nodeId))
    .filter(({ takes }) => takes)
    .sort((a, b) => overlap(places, a) - overlap(places, b));
  const fewest =
    voterIds.length === 1 ? 'is one voter, so its loss' : 'are two voters, so the loss of either';
  return [
    {
      kind: 'voters-too-few',
      cause: `there ${fewest} would stop all changes of the metadata`,
      nextStep: heir
        ? `run "varve quorum add-voter ${heir.nodeId}"`
        : 'add a node, and then make it a voter',
      nodeIds: voterIds,
    },
  ];
}

/** Listed nodes that all start empty form a cluster, unless one that they ask has one. */
function outdatedList(situation: Situation, listedIds: readonly NodeId[]): Finding[] {
  const { members, image } = situation;
  const leftIds = listedIds.filter(
    (id) => !image.brokers.has(id) && !members.some(({ nodeId }) => nodeId === id),
  );
  if (leftIds.length < majorityOf(listedIds.length)) return [];
  return [
    {
      kind: 'voter-list-outdated',
      cause: `controller.quorum.voters lists ${nodesText(leftIds)}, which have left; if all listed nodes start empty, they form a second cluster`,
      nextStep: `list ${nodesText(voterIdsOf(situation))} instead, on all nodes, and restart them in turn`,
      nodeIds: leftIds,
    },
  ];
}

/** A voter that is a broker shows as one that is down. */
const missingVoters = ({ members, image }: Situation): Finding[] =>
  members
    .filter(
      ({ nodeId, role, isHeardOf }) => role === 'voter' && !isHeardOf && !image.brokers.has(nodeId),
    )
    .map(({ nodeId }) => ({
      kind: 'voter-missing',
      cause: `node ${nodeId} is no broker and does not answer, but counts as a voter, so fewer other voters may fail`,
      nextStep: start([nodeId], `if that is impossible, run "varve quorum remove-voter ${nodeId}"`),
      nodeIds: [nodeId],
    }));

/** The first rack or machine whose loss would stop the quorum, if other voters would avoid that. */
function crowdedVoters(situation: Situation, layout: Layout): Finding[] {
  const voters = voterIdsOf(situation).map((id) => layout.broker(id));
  const tolerated = voters.length - majorityOf(voters.length);
  const candidates = layout.brokers.filter((each) => each.takes || voters.includes(each));
  for (const level of ['rack', 'machine'] as const) {
    const placeOf = (broker: Broker): object => broker[level];
    const byPlace = Map.groupBy(voters, placeOf);
    const crowded = [...byPlace.values()].find(({ length }) => length > tolerated);
    const spreadCount = Map.groupBy(candidates, placeOf)
      .values()
      .reduce((sum, { length }) => sum + Math.min(length, tolerated), 0);
    if (crowded === undefined || spreadCount < voters.length) continue;
    const inRack = ({ rack }: Broker): number => voters.filter((each) => each.rack === rack).length;
    const [heir] = candidates
      .filter(
        (each) => !voters.includes(each) && (byPlace.get(placeOf(each))?.length ?? 0) < tolerated,
      )
      .sort((a, b) => inRack(a) - inRack(b));
    const nodeIds = crowded.map(({ nodeId }) => nodeId as NodeId);
    const { rack, machine } = situation.image.brokers.get(nodeIds[0]!) ?? {};
    const place = level === 'rack' && rack ? `rack ${rack}` : `machine ${machine}`;
    return [
      {
        kind: 'voters-together',
        cause: `the voters ${nodeIds.join(', ')} share ${place}, whose loss would stop all changes of the metadata`,
        nextStep: `run "varve quorum add-voter ${heir!.nodeId}" and "varve quorum remove-voter ${nodeIds.at(-1)}"`,
        nodeIds,
      },
    ];
  }
  return [];
}
