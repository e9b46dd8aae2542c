import { topicState } from '../../metadata/image.ts';
import type { NodeId, TopicPartition } from '../../model/ids.ts';
import { type Advice, nodesText, type ProblemKind } from '../../model/problems.ts';
import { Balancer, type Planning } from '../../placement/balance.ts';
import type { Broker, Layout } from '../../placement/layout.ts';
import { spreadGain } from '../../placement/rule.ts';
import { majorityOf } from '../../raft/majority.ts';
import type { Situation } from './situation.ts';
import { type Entry, nameOf, workspaceOf } from './workspace.ts';

/** A problem whose partitions are named only to those who may see them. */
export interface Finding extends Advice {
  readonly kind: ProblemKind;
  readonly nodeIds?: readonly number[] | undefined;
  readonly partitions?: readonly TopicPartition[] | undefined;
}

/** What works today, but would make the next fault worse than it has to be. Pure. */
export function* weaknessesOf(situation: Situation): Planning<Finding[]> {
  const { layout, entries } = yield* workspaceOf(situation);
  // As for a command, which waits for no broker to prove itself, and ignores room.
  for (const broker of layout.brokers)
    Object.assign(broker, { takes: broker.gives, roomBytes: Number.POSITIVE_INFINITY });
  for (const { placed, marks, topic } of entries)
    yield void Object.assign(placed, { isFixed: marks.isPinned || topicState(topic) !== 'live' });
  const byItself = situation.repairMode === 'balance' ? ', if the controller does not do it' : '';
  const nextStep = `run "varve cluster rebalance"${byItself}`;
  const findings = [...missingVoters(situation), ...crowdedVoters(situation, layout)];
  const emptyIds = yield* fillable(layout, entries);
  if (emptyIds.length > 0)
    findings.push({
      kind: 'broker-empty',
      cause: `${nodesText(emptyIds)} could take replicas from the others, and ${emptyIds.length === 1 ? 'has' : 'have'} none`,
      nextStep,
      nodeIds: emptyIds,
    });
  const balancer = new Balancer(layout);
  yield* balancer.spread();
  if (balancer.changed.size > 0)
    findings.push({
      kind: 'replicas-together',
      cause: 'replicas share a rack or a machine, although another could take one',
      nextStep,
      partitions: entries.filter(({ placed }) => balancer.changed.has(placed)).map(nameOf),
    });
  return findings;
}

function* fillable({ brokers }: Layout, entries: readonly Entry[]): Planning<number[]> {
  const empty = new Set(brokers.filter(({ takes, replicas }) => takes && replicas === 0));
  const found: number[] = [];
  for (const { placed } of entries) {
    if (empty.size === 0) break;
    const canGet = (to: Broker): boolean =>
      placed.replicas.some(
        (from) => from.gives && from.replicas > 1 && spreadGain(placed, from, to) >= 0,
      );
    for (const to of placed.isFixed ? [] : empty)
      if (canGet(to) && empty.delete(to)) found.push(to.nodeId);
    yield;
  }
  return found.sort((a, b) => a - b);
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
      nextStep: `start it, or run "varve quorum remove-voter ${nodeId}"`,
      nodeIds: [nodeId],
    }));

/** The first rack or machine whose loss would stop the quorum, if other voters would avoid that. */
function crowdedVoters({ members, image }: Situation, layout: Layout): Finding[] {
  const voters = members.flatMap(({ nodeId, role }) =>
    role === 'voter' ? layout.broker(nodeId) : [],
  );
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
    const { rack, machine } = image.brokers.get(nodeIds[0]!) ?? {};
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
