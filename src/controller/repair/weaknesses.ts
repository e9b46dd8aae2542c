import type { NodeId } from '../../model/ids.ts';
import { nodesText } from '../../model/problems.ts';
import { Balancer, type Planning } from '../../placement/balance.ts';
import type { Broker, Layout } from '../../placement/layout.ts';
import { spreadGain } from '../../placement/rule.ts';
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
    yield void Object.assign(placed, { isFixed: marks.isPinned || topic.deletion !== undefined });
  const byItself = situation.repairMode === 'balance' ? ', if the controller does not do it' : '';
  const rebalance = `run "varve cluster rebalance"${byItself}`;
  /** @param gains the bytes that a rebalance would bring to each broker */
  const advice = (gains: ReadonlyMap<Broker, number>): string => {
    const tooSmall = [...gains].filter(
      ([broker, bytes]) => bytes > 0 && bytes > rooms.get(broker)!,
    );
    if (tooSmall.length === 0) return rebalance;
    const nodes = nodesText(tooSmall.map(([{ nodeId }]) => nodeId));
    return `a rebalance may not fit on ${nodes}: free space there, or use a larger disk, before you rebalance`;
  };
  const findings = voterWeaknesses(situation, layout, listedIds);
  const empty = yield* fillable(layout, entries);
  if (empty.length > 0) {
    const emptyIds = empty.map(({ nodeId }) => nodeId);
    const bytes = entries.reduce(
      (sum, { placed }) => sum + placed.bytes * placed.replicas.length,
      0,
    );
    const share = bytes / layout.brokers.filter(({ gives }) => gives).length;
    findings.push({
      kind: 'broker-empty',
      cause: `${nodesText(emptyIds)} could take replicas from the others, and ${emptyIds.length === 1 ? 'has' : 'have'} none`,
      nextStep: advice(new Map(empty.map((broker) => [broker, share]))),
      nodeIds: emptyIds,
    });
  }
  const balancer = new Balancer(layout);
  yield* balancer.spread();
  const changed = entries.filter(({ placed }) => balancer.changed.has(placed));
  const gains = new Map<Broker, number>();
  for (const { placed, state } of changed)
    for (const broker of placed.replicas)
      if (!state.replicas.includes(broker.nodeId as NodeId))
        gains.set(broker, (gains.get(broker) ?? 0) + placed.bytes);
  if (changed.length > 0)
    findings.push({
      kind: 'replicas-together',
      cause: 'replicas share a rack or a machine, although another could take one',
      nextStep: advice(gains),
      partitions: changed.map(nameOf),
    });
  return findings;
}

function* fillable({ brokers }: Layout, entries: readonly Entry[]): Planning<Broker[]> {
  const empty = new Set(brokers.filter(({ takes, replicas }) => takes && replicas === 0));
  // The layout shows the targets of moves, so a broker that is being relieved looks empty.
  for (const { state } of entries)
    for (const broker of state.removing.length > 0 ? empty : [])
      if (state.removing.includes(broker.nodeId as NodeId)) empty.delete(broker);
  const found: Broker[] = [];
  for (const { placed } of entries) {
    if (empty.size === 0) break;
    const canGet = (to: Broker): boolean =>
      placed.replicas.some(
        (from) => from.gives && from.replicas > 1 && spreadGain(placed, from, to) >= 0,
      );
    for (const to of placed.isFixed ? [] : empty)
      if (canGet(to) && empty.delete(to)) found.push(to);
    yield;
  }
  return found.sort((a, b) => a.nodeId - b.nodeId);
}
