import type { NodeId } from '../../../base/model/ids.ts';
import { nodesText, start } from '../../../base/model/problems.ts';
import { targetOf } from '../../metadata/partition-health.ts';
import { minInSyncOf } from '../../metadata/topic-safety.ts';
import { Balancer, type Planning } from '../../placement/balance.ts';
import type { Broker, Layout } from '../../placement/layout.ts';
import { bestPlace, overlap, spreadGain } from '../../placement/rule.ts';
import { isCordoned } from '../brokers/cordon.ts';
import { holdUpsOf } from './hold-ups.ts';
import { type Need, ROOM_SHARE, type Situation } from './situation.ts';
import { type Entry, mayMove, moveOf, nameOf, workspaceOf } from './workspace.ts';

/** The most replicas that are rebuilt at a time, and the most changes of a balancing step. */
export const BATCH = 200;

type Obstacle = 'pinned' | 'needed' | 'no report' | 'no broker' | 'no room';

/** Gives other brokers the replicas of those that are gone, and the replicas that hold up a move. */
export function* rebuildNeeds(situation: Situation): Planning<Need[]> {
  const goneIds = [...situation.standings].flatMap(([id, is]) => (is === 'gone' ? id : []));
  if (goneIds.length === 0 && ![...situation.image.degradedBrokers.values()].includes('full-disk'))
    return [];
  const { layout, entries } = yield* workspaceOf(situation);
  const isGone = (nodeId: number): boolean => goneIds.includes(nodeId as NodeId);
  const lostOf = ({ topic, state }: Entry): NodeId[] => {
    const holdUps = holdUpsOf(situation, topic, state);
    return targetOf(state).filter((id) => isGone(id) || holdUps.includes(id));
  };
  const harmed: Entry[] = [];
  const stuck: { readonly entry: Entry; readonly obstacle: Obstacle }[] = [];
  let runningCount = 0;
  for (const entry of entries) {
    yield;
    const { leader, removing } = entry.state;
    const { isAutomatic, heldFor } = entry.marks;
    // A rebuild could delete the only copy of some records. `needsOf` names the hold.
    if (heldFor.length > 0) continue;
    if (lostOf(entry).length === 0) {
      if (isAutomatic && removing.some(isGone)) runningCount++;
    } else if (entry.isServed) harmed.push(entry);
    // Health names a partition whose leader is missing or waits anyway.
    else if (leader !== null && situation.evidence?.reports.has(leader) === false)
      stuck.push({ entry, obstacle: 'no report' });
  }
  const balancer = new Balancer(layout, BATCH - runningCount);
  const changed: Entry[] = [];
  for (const entry of harmed.sort((a, b) => a.state.isr.length - b.state.isr.length)) {
    if (balancer.isSpent) break;
    const lost = lostOf(entry).map((id) => layout.broker(id));
    const obstacle = rebuild(situation, entry, lost, balancer, layout);
    if (obstacle === undefined) changed.push(entry);
    else stuck.push({ entry, obstacle });
    yield;
  }
  const needOf = (some: readonly Entry[], obstacle?: Obstacle): Need => {
    const nodeIds = [...new Set(some.flatMap(lostOf))].sort((a, b) => a - b);
    return { ...adviceOf(nodeIds, isGone, obstacle), nodeIds, partitions: some.map(nameOf) };
  };
  const step = { kind: 'move', moves: changed.map(moveOf) } as const;
  return [
    ...(changed.length > 0 ? [{ ...needOf(changed), step }] : []),
    ...[...Map.groupBy(stuck, ({ obstacle }) => obstacle)].map(([obstacle, alike]) =>
      needOf(
        alike.map(({ entry }) => entry),
        obstacle,
      ),
    ),
  ];
}

/** Changes the partition in the layout, or says why it cannot. */
function rebuild(
  { image }: Situation,
  entry: Entry,
  allLost: readonly Broker[],
  balancer: Balancer,
  layout: Layout,
): Obstacle | undefined {
  const { topic, placed, state, marks } = entry;
  // A new replica that is eligible cannot be dropped before others have caught up.
  const isKept = (id: NodeId): boolean => state.adding.includes(id) && state.eligible.includes(id);
  const free = allLost.filter(({ nodeId }) => !isKept(nodeId as NodeId));
  const lost = free.length > 0 ? free : allLost;
  const target = lost.find(({ nodeId }) => state.adding.includes(nodeId as NodeId));
  const isChosen = marks.isPinned && !marks.isAutomatic;
  if (isChosen && (target || lost.every(({ isRunning }) => isRunning))) return 'pinned';
  const otherCopies = state.isr.length + state.eligible.length - lost.length;
  if (free.length === 0 && otherCopies < minInSyncOf(image, topic, state)) return 'needed';
  if (mayMove(entry) && lost.filter((from) => balancer.relocate(placed, from)).length > 0)
    return undefined;
  // Only this replica is taken back. The other new ones may be in sync by now.
  const allLeaving = state.removing.map((id) => layout.broker(id));
  const shared = (broker: Broker): number => overlap(placed.replicas, broker, target);
  const leaving = allLeaving.filter((each) => shared(each) === Math.min(...allLeaving.map(shared)));
  const running = leaving.filter(({ isRunning }) => isRunning);
  const ways = running.length > 0 ? running : leaving;
  // A drain waits instead, as nothing would begin it again.
  const open = ways.filter(({ nodeId }) => !isCordoned(image, nodeId as NodeId));
  const back = target && bestPlace(placed, open, target);
  if (back) return void placed.move(target, back);
  const fits = (to: Broker): boolean =>
    to.takes &&
    placed.topic.allows(to) &&
    !placed.replicas.includes(to) &&
    spreadGain(placed, lost[0]!, to) >= 0;
  return layout.brokers.some(fits) ? 'no room' : 'no broker';
}

function adviceOf(
  nodeIds: readonly NodeId[],
  isGone: (nodeId: NodeId) => boolean,
  obstacle: Obstacle | undefined,
): Need {
  const [goneIds, fullIds] = [nodeIds.filter(isGone), nodeIds.filter((id) => !isGone(id))];
  const states: string[] = [];
  if (goneIds.length > 0)
    states.push(`${nodesText(goneIds)} ${goneIds.length === 1 ? 'is' : 'are'} gone`);
  if (fullIds.length > 0)
    states.push(
      `${nodesText(fullIds)} ${fullIds.length === 1 ? 'has' : 'have'} no space to catch up`,
    );
  const [consequence, otherwise] = waysOn(`"varve broker drain ${nodeIds.join(' ')}"`, obstacle);
  const rest = [
    ...(fullIds.length > 0 ? [`free space on ${nodesText(fullIds)}`] : []),
    ...(otherwise ? [`if that is impossible, ${otherwise}`] : []),
  ].join('; ');
  return {
    cause: `${states.join(', ')}, ${consequence}`,
    nextStep: goneIds.length > 0 ? start(goneIds, rest) : rest,
  };
}

function waysOn(drain: string, obstacle?: Obstacle): [consequence: string, otherwise?: string] {
  switch (obstacle) {
    case 'pinned':
      return [
        'so the move that was asked for cannot end',
        'run "varve cluster rebalance --cancel"',
      ];
    case 'needed':
      return [
        'and the move cannot go elsewhere, as too few other replicas have the newest records',
      ];
    case 'no report':
      return [
        'and nothing is rebuilt, as the leaders do not answer the controller',
        `check the network between the other nodes, or run ${drain}`,
      ];
    case 'no room':
      return [
        `and no other disk stays below ${100 * ROOM_SHARE}% with another replica`,
        `add a node, or free space on the others; ${drain} ignores that limit`,
      ];
    case 'no broker':
      return [
        'and no broker can take another replica with the same spread over racks and machines',
        `start a new node in the same rack (a drained one gets nothing); if the rack is lost for good and another broker is free, run ${drain}`,
      ];
    default:
      return ['and other brokers can take the replicas', `run ${drain}`];
  }
}
