import type { NodeId } from '../../../base/model/ids.ts';
import { type Member, sameMember } from '../../raft/configuration.ts';
import type { Introduction } from './bootstrap.ts';

/** The addresses of the nodes: as configured now, and as recorded in the data directory. */
export interface Whereabouts {
  readonly self: Member;
  readonly clusterId: string;
  readonly processId: string;
  /** The address that this node advertises. */
  readonly address: string;
  readonly listed: ReadonlyMap<NodeId, string>;
  /** The addresses under which the nodes have last registered, this one included. */
  readonly recorded: ReadonlyMap<NodeId, string>;
}

const differs = ({ recorded }: Whereabouts, id: NodeId, address: string): boolean =>
  (recorded.get(id) ?? address) !== address;

/** A node at a new address may be a copy of the folder, of any age. */
export const hasMoved = (where: Whereabouts): boolean =>
  differs(where, where.self.id, where.address);

export const listsOtherAddresses = (where: Whereabouts): boolean =>
  [...where.listed].some(([id, address]) => id !== where.self.id && differs(where, id, address));

/** The addresses at which the originals of this node and of the listed voters would answer. */
export function addressesToAsk(where: Whereabouts): string[] {
  const { self, address, listed, recorded } = where;
  const changed = [...listed, [self.id, address] as const].filter(([id, at]) =>
    differs(where, id, at),
  );
  return [...new Set([address, ...changed.flatMap(([id, at]) => [at, recorded.get(id)!])])];
}

/**
 * Says why this node must not start: two processes run on one data directory and its copy. Any
 * other response counts as none, as nodes may move and swap their addresses.
 *
 * @param responses by the address that was asked
 */
export function findCopy(
  { self, clusterId, processId }: Whereabouts,
  responses: ReadonlyMap<string, Introduction>,
): string | undefined {
  const others = [...responses].filter(
    ([, each]) => each.formed?.clusterId === clusterId && each.processId !== processId,
  );
  for (const [at, one] of others) {
    if (sameMember(one.self, self)) return `node ${self.id} of cluster ${clusterId} runs at ${at}`;
    // One process may answer at several addresses, but it announces only one.
    const twin = others.find(
      ([, other]) => sameMember(other.self, one.self) && other.address !== one.address,
    );
    if (twin === undefined) continue;
    return `node ${one.self.id} of cluster ${clusterId} runs both at ${at} and at ${twin[0]}`;
  }
  return undefined;
}
