import type { NodeId } from '../../model/ids.ts';
import { nodesText } from '../../model/problems.ts';
import { Balancer, type Planning } from '../../placement/balance.ts';
import type { Broker, Layout } from '../../placement/layout.ts';
import { bestPlace, spreadGain } from '../../placement/rule.ts';
import { type Need, ROOM_SHARE, type Situation } from './situation.ts';
import { type Entry, mayMove, moveOf, nameOf, workspaceOf } from './workspace.ts';

/** The most replicas that are rebuilt at a time, and the most changes of a balancing step. */
export const BATCH = 200;

type Obstacle = 'held' | 'pinned' | 'no report' | 'no broker' | 'no room';

/** Gives other brokers the replicas of those that are gone, also the new replicas of a move. */
export function* rebuildNeeds(situation: Situation): Planning<Need[]> {
  const goneIds = [...situation.standings].flatMap(([id, is]) => (is === 'gone' ? id : []));
  if (goneIds.length === 0) return [];
  const { layout, entries } = yield* workspaceOf(situation);
  const isGone = (nodeId: number): boolean => goneIds.includes(nodeId as NodeId);
  const goneOf = ({ placed }: Entry): Broker[] => placed.replicas.filter((b) => isGone(b.nodeId));
  const harmed: Entry[] = [];
  const stuck: { readonly entry: Entry; readonly obstacle: Obstacle }[] = [];
  let runningCount = 0;
  for (const entry of entries) {
    const { leader, removing } = entry.state;
    const { isAutomatic, heldFor } = entry.marks;
    if (goneOf(entry).length === 0) {
      if (isAutomatic && heldFor.length === 0 && removing.some(isGone)) runningCount++;
    } else if (entry.isServed) harmed.push(entry);
    // Health names a partition whose leader is missing or waits anyway.
    else if (leader !== null && situation.evidence?.reports.has(leader) === false)
      stuck.push({ entry, obstacle: 'no report' });
    yield;
  }
  const balancer = new Balancer(layout, BATCH - runningCount);
  const changed: Entry[] = [];
  for (const entry of harmed.sort((a, b) => a.state.isr.length - b.state.isr.length)) {
    if (balancer.isSpent) break;
    const obstacle = rebuild(entry, goneOf(entry), balancer, layout);
    if (obstacle === undefined) changed.push(entry);
    else stuck.push({ entry, obstacle });
    yield;
  }
  const needOf = (some: readonly Entry[], obstacle?: Obstacle): Need => {
    const held = new Set(some.flatMap(({ state }) => state.replicas));
    const nodeIds = goneIds.filter((id) => held.has(id));
    return { ...adviceOf(nodeIds, obstacle), nodeIds, partitions: some.map(nameOf) };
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
  entry: Entry,
  allGone: readonly Broker[],
  balancer: Balancer,
  layout: Layout,
): Obstacle | undefined {
  const { placed, state, marks } = entry;
  // A new replica that is eligible cannot be dropped before others have caught up.
  const isKept = (id: NodeId): boolean => state.adding.includes(id) && state.eligible.includes(id);
  const free = allGone.filter(({ nodeId }) => !isKept(nodeId as NodeId));
  const gone = free.length > 0 ? free : allGone;
  const target = gone.find(({ nodeId }) => state.adding.includes(nodeId as NodeId));
  if (marks.heldFor.length > 0) return 'held';
  if (target && marks.isPinned && !marks.isAutomatic) return 'pinned';
  if (mayMove(entry) && gone.filter((from) => balancer.relocate(placed, from)).length > 0)
    return undefined;
  // Only this replica is taken back. The other new ones may be in sync by now.
  const leaving = state.removing.map((id) => layout.broker(id));
  const running = leaving.filter(({ isRunning }) => isRunning);
  // A drain waits instead, as nothing would begin it again.
  const ways = running.length > 0 ? running.filter(({ gives }) => gives) : leaving;
  const back = target && bestPlace(placed, ways, target);
  if (back) return void placed.move(target, back);
  const fits = (to: Broker): boolean =>
    to.takes && !placed.replicas.includes(to) && spreadGain(placed, gone[0]!, to) >= 0;
  return layout.brokers.some(fits) ? 'no room' : 'no broker';
}

function adviceOf(nodeIds: readonly NodeId[], obstacle: Obstacle | undefined): Need {
  const nodes = nodesText(nodeIds);
  const gone = `${nodes} ${nodeIds.length === 1 ? 'is' : 'are'} gone`;
  const drain = `"varve broker drain ${nodeIds.join(' ')}"`;
  switch (obstacle) {
    case 'held':
      return {
        cause: `${gone}, and nothing is rebuilt, as a replica that is out of sync may have records that the leader lacks`,
        nextStep: `start ${nodes}, or give those records up with ${drain}`,
      };
    case 'pinned':
      return {
        cause: `${gone}, so the move that was asked for cannot end`,
        nextStep: `start ${nodes}, or run "varve cluster rebalance --cancel"`,
      };
    case 'no report':
      return {
        cause: `${gone}, and nothing is rebuilt, as the leaders do not answer the controller`,
        nextStep: `check the network between the nodes; or start ${nodes}, or run ${drain}`,
      };
    case 'no room':
      return {
        cause: `${gone}, and no other disk stays below ${100 * ROOM_SHARE}% with another replica`,
        nextStep: `start ${nodes}, add a node, or free space; ${drain} ignores that limit`,
      };
    case 'no broker':
      return {
        cause: `${gone}, and no broker can take another replica with the same spread over racks and machines`,
        nextStep: `start ${nodes}, or a new node in the same rack (a drained one gets nothing); if the rack is lost for good and another broker is free, run ${drain}`,
      };
    default:
      return {
        cause: `${gone}, and other brokers can take the replicas`,
        nextStep: `start ${nodes}, or run ${drain}`,
      };
  }
}
