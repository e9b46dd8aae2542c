import type { NodeId } from '../../../base/model/ids.ts';
import { isMoving } from '../../metadata/partition-health.ts';
import { minInSyncOf } from '../../metadata/topic-safety.ts';
import { Balancer, type Planning } from '../../placement/balance.ts';
import type { Broker } from '../../placement/layout.ts';
import { holdUpsOf } from './hold-ups.ts';
import { BATCH } from './rebuilds.ts';
import { type Need, roomOn, type Situation } from './situation.ts';
import { type Entry, mayMove, moveOf, nameOf, type Workspace, workspaceOf } from './workspace.ts';

/** A disk above this share is relieved. */
const CROWDED_SHARE = 0.9;
const REBALANCE = 'run "varve cluster rebalance"';

const WAITS_FOR_MOVE = {
  cause: 'balancing and the relief of full disks wait for a move that a command has begun',
  nextStep: 'if it does not end, raise reassignment.throttled.rate, or take the move back',
  isUnderWay: true,
};

/** The first kind of move that gains anything. It waits until the cluster is at rest. */
export function* balancingNeeds(situation: Situation): Planning<Need[]> {
  if ([...situation.standings.values()].includes('unsettled')) return [];
  const workspace = yield* workspaceOf(situation);
  const { layout, entries } = workspace;
  const isStalled = ({ topic, state, marks }: Entry): boolean =>
    marks.heldFor.length > 0 || holdUpsOf(situation, topic, state).length > 0;
  for (const entry of entries) {
    if (isMoving(entry.state) && !isStalled(entry))
      return entry.marks.isAutomatic ? [] : [{ ...WAITS_FOR_MOVE, partitions: [nameOf(entry)] }];
    entry.placed.isFixed = !isBalanced(entry) || !isInSync(entry);
    yield;
  }
  const balancer = new Balancer(layout, BATCH);
  const needOf = (cause: string, kind: 'move' | 'relieve' = 'move'): Need[] => {
    if (balancer.changed.size === 0) return [];
    const changed = entries.filter(({ placed }) => balancer.changed.has(placed));
    const step = { kind, moves: changed.map(moveOf) };
    return [{ cause, nextStep: REBALANCE, partitions: changed.map(nameOf), step }];
  };
  yield* balancer.spread();
  if (balancer.changed.size > 0) return needOf('replicas share a rack or a machine');
  const { relieved, stuck } = yield* relieve(situation, workspace, balancer);
  if (relieved.length > 0)
    return [
      ...needOf(`the disk of broker ${relieved.join(', ')} is nearly full`, 'relieve'),
      ...stuck,
    ];
  yield* balancer.evenOut();
  if (balancer.changed.size > 0)
    return [...needOf('the brokers hold uneven numbers of replicas'), ...stuck];
  yield* balancer.evenOutLeaders();
  return [...needOf('the brokers lead uneven numbers of partitions'), ...stuck];
}

const isBalanced = (entry: Entry): boolean =>
  mayMove(entry) &&
  !isMoving(entry.state) &&
  !entry.marks.isPinned &&
  entry.topic.deletion === undefined;

const isInSync = ({ state }: Entry): boolean =>
  state.replicas.every((node) => state.isr.includes(node));

/** Takes the largest replica that fits elsewhere from one nearly full disk of each machine. */
function* relieve(
  { image, evidence, disks, mayRelieve }: Situation,
  { layout, entries }: Workspace,
  balancer: Balancer,
): Planning<{ relieved: number[]; stuck: Need[] }> {
  const isCrowded = ({ nodeId, isRunning }: Broker): boolean => {
    const id = nodeId as NodeId;
    const disk = evidence === undefined ? disks.get(id) : evidence.reports.get(id)?.disk;
    return isRunning && mayRelieve && roomOn(disk, CROWDED_SHARE) < 0;
  };
  const result = { relieved: [] as number[], stuck: [] as Need[] };
  for (const crowded of Map.groupBy(layout.brokers.filter(isCrowded), (b) => b.machine).values()) {
    const offers: { readonly entry: Entry; readonly from: Broker }[] = [];
    for (const entry of entries) {
      const { replicas, bytes } = entry.placed;
      const { isr } = entry.state;
      // A full broker falls out of sync. Its replica goes first if the partition is short of them.
      const mayLeave = ({ nodeId }: Broker): boolean =>
        !isr.includes(nodeId as NodeId) ||
        isr.length >= minInSyncOf(image, entry.topic, entry.state);
      for (const from of replicas)
        if (crowded.includes(from) && bytes > 0 && isBalanced(entry) && mayLeave(from))
          offers.push({ entry, from });
      yield;
    }
    let found: Broker | undefined;
    for (const { entry, from } of offers.sort(
      (a, b) => b.entry.placed.bytes - a.entry.placed.bytes,
    )) {
      if (balancer.relocate(entry.placed, from)) found = from;
      if (found !== undefined) break;
      yield;
    }
    const nodeIds = crowded.map(({ nodeId }) => nodeId as NodeId);
    if (found !== undefined) result.relieved.push(found.nodeId);
    else
      result.stuck.push({
        cause: `the disk of broker ${nodeIds.join(', ')} is over ${100 * CROWDED_SHARE}% full, and none of its replicas can move to another`,
        nextStep: 'enlarge the disk, shorten retention, or add a node',
        nodeIds,
      });
  }
  return result;
}
