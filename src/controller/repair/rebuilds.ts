import type { NodeId } from '../../model/ids.ts';
import { nodesText } from '../../model/problems.ts';
import { Balancer, type Planning } from '../../placement/balance.ts';
import type { Broker, Layout } from '../../placement/layout.ts';
import { spreadGain } from '../../placement/rule.ts';
import { originalOf } from '../partitions/reassign-partitions.ts';
import { type Need, ROOM_SHARE, type Situation } from './situation.ts';
import { type Entry, mayMove, moveOf, nameOf, workspaceOf } from './workspace.ts';

/** The most replicas that are rebuilt at a time, and the most changes of a balancing step. */
export const BATCH = 200;

type Obstacle = 'held' | 'pinned' | 'no broker' | 'no room';

/** Gives other brokers the replicas of those that are gone, also the new replicas of a move. */
export function* rebuildNeeds(situation: Situation): Planning<Need[]> {
  const goneIds = [...situation.standings].flatMap(([id, is]) => (is === 'gone' ? id : []));
  if (goneIds.length === 0) return [];
  const { layout, entries } = yield* workspaceOf(situation);
  const isGone = (nodeId: number): boolean => goneIds.includes(nodeId as NodeId);
  const goneOf = ({ placed }: Entry): Broker[] => placed.replicas.filter((b) => isGone(b.nodeId));
  const harmed: Entry[] = [];
  let runningCount = 0;
  for (const entry of entries) {
    // Health names a partition without a serving leader anyway.
    if (goneOf(entry).length > 0) harmed.push(...(entry.isServed ? [entry] : []));
    else if (entry.marks.isAutomatic && entry.state.removing.some(isGone)) runningCount++;
    yield;
  }
  const balancer = new Balancer(layout, BATCH - runningCount);
  const changed: Entry[] = [];
  const stuck: { readonly entry: Entry; readonly obstacle: Obstacle }[] = [];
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
  gone: readonly Broker[],
  balancer: Balancer,
  layout: Layout,
): Obstacle | undefined {
  const { placed, state, marks } = entry;
  const isTargetGone = gone.some(({ nodeId }) => state.adding.includes(nodeId as NodeId));
  if (marks.heldFor.length > 0) return 'held';
  if (isTargetGone && marks.isPinned && !marks.isAutomatic) return 'pinned';
  if (mayMove(entry) && gone.filter((from) => balancer.relocate(placed, from)).length > 0)
    return undefined;
  if (isTargetGone) return void placed.assign(originalOf(state).map((id) => layout.broker(id)));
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
    case 'no room':
      return {
        cause: `${gone}, and no other disk stays below ${100 * ROOM_SHARE}% with another replica`,
        nextStep: `start ${nodes}, add a node, or free space; ${drain} ignores that limit`,
      };
    case 'no broker':
      return {
        cause: `${gone}, and no broker can take another replica with the same spread over racks and machines`,
        nextStep: `start ${nodes}, or a new node in the same rack; if the rack is lost for good, run ${drain}`,
      };
    default:
      return {
        cause: `${gone}, and other brokers can take the replicas`,
        nextStep: `start ${nodes}, or run ${drain}`,
      };
  }
}
