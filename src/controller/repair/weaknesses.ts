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
  // As for a command, which waits for no broker to prove itself.
  for (const broker of layout.brokers)
    broker.takes = broker.gives && !situation.image.degradedBrokers.has(broker.nodeId as NodeId);
  for (const { placed, marks, topic } of entries)
    yield void Object.assign(placed, { isFixed: marks.isPinned || topic.deletion !== undefined });
  const byItself = situation.repairMode === 'balance' ? ', if the controller does not do it' : '';
  const nextStep = `run "varve cluster rebalance"${byItself}`;
  const findings = voterWeaknesses(situation, layout, listedIds);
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
      to.roomBytes >= placed.bytes &&
      placed.replicas.some(
        (from) => from.gives && from.replicas > 1 && spreadGain(placed, from, to) >= 0,
      );
    for (const to of placed.isFixed ? [] : empty)
      if (canGet(to) && empty.delete(to)) found.push(to.nodeId);
    yield;
  }
  return found.sort((a, b) => a - b);
}
