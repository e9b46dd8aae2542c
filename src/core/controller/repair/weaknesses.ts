import type { NodeId } from '../../../base/model/ids.ts';
import { nodesText } from '../../../base/model/problems.ts';
import { Balancer, type Planning } from '../../placement/balance.ts';
import type { Broker, Layout } from '../../placement/layout.ts';
import type { Finding, Situation } from './situation.ts';
import { voterWeaknesses } from './voter-weaknesses.ts';
import { type Entry, nameOf, workspaceOf } from './workspace.ts';

/**
 * What works today, but would make the next fault worse than it has to be. Pure.
 *
 * @param listedIds the nodes in this node's `controller.quorum.voters`
 */
export function* weaknessesOf(
  situation: Situation,
  listedIds: readonly NodeId[],
): Planning<Finding[]> {
  const { layout, entries } = yield* workspaceOf(situation);
  const rooms = new Map(layout.brokers.map((broker) => [broker, broker.roomBytes]));
  // As for a command, which waits for no broker to prove itself, and ignores room.
  for (const broker of layout.brokers) {
    broker.takes = broker.gives && !situation.image.degradedBrokers.has(broker.nodeId as NodeId);
    broker.roomBytes = Number.POSITIVE_INFINITY;
  }
  for (const { placed, marks, topic } of entries)
    yield void Object.assign(placed, {
      isFixed: marks.isPinned || marks.heldFor.length > 0 || topic.deletion !== undefined,
    });
  const findings = voterWeaknesses(situation, layout, listedIds);
  const empty = yield* emptyBrokers(layout, entries);
  const balancer = new Balancer(layout);
  yield* balancer.spread();
  const together = entries.filter(({ placed }) => balancer.changed.has(placed));
  if (empty.length > 0) yield* balancer.evenOut();
  const emptyIds = empty.flatMap(({ replicas, nodeId }) => (replicas > 0 ? nodeId : []));
  if (emptyIds.length === 0 && together.length === 0) return findings;
  const nextStep = adviceOf(situation, yield* overfilled(entries, rooms));
  if (emptyIds.length > 0)
    findings.push({
      kind: 'broker-empty',
      cause: `${nodesText(emptyIds)} could take replicas from the others, and ${emptyIds.length === 1 ? 'has' : 'have'} none`,
      nextStep,
      nodeIds: emptyIds,
    });
  if (together.length > 0)
    findings.push({
      kind: 'replicas-together',
      cause: 'replicas share a rack or a machine, although another could take one',
      nextStep,
      partitions: together.map(nameOf),
    });
  return findings;
}

function* emptyBrokers(layout: Layout, entries: readonly Entry[]): Planning<Broker[]> {
  const empty = new Set(layout.brokers.filter(({ takes, replicas }) => takes && replicas === 0));
  // The layout shows the targets of moves, so a broker that is being relieved looks empty.
  for (const { state } of entries) {
    for (const nodeId of state.removing) empty.delete(layout.broker(nodeId));
    yield;
  }
  return [...empty].sort((a, b) => a.nodeId - b.nodeId);
}

/** The brokers to which the changed layout brings more bytes than they have room for. */
function* overfilled(
  entries: readonly Entry[],
  rooms: ReadonlyMap<Broker, number>,
): Planning<number[]> {
  const gains = new Map<Broker, number>();
  for (const { placed, state } of entries) {
    for (const broker of placed.replicas)
      if (!state.replicas.includes(broker.nodeId as NodeId))
        gains.set(broker, (gains.get(broker) ?? 0) + placed.bytes);
    yield;
  }
  return [...gains].flatMap(([broker, bytes]) =>
    bytes > 0 && bytes > rooms.get(broker)! ? broker.nodeId : [],
  );
}

function adviceOf({ repairMode }: Situation, tooSmall: readonly number[]): string {
  const byItself = repairMode === 'balance' ? ', if the controller does not do it' : '';
  if (tooSmall.length === 0) return `run "varve cluster rebalance"${byItself}`;
  return `a rebalance may not fit on ${nodesText(tooSmall)}: free space there, or use a larger disk, before you rebalance`;
}
