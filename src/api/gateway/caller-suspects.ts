import { murmur2 } from '../../base/codec/murmur2.ts';
import { onBehalfOf } from '../../base/rpc/callers.ts';
import { Suspects } from '../../client/queue/suspects.ts';
import type { Call } from './call.ts';

/**
 * A process must not run too many suspects at once, or healthy jobs die with the deadly one. Here
 * the calls with the same user, address and client id count as one process.
 */
export class CallerSuspects {
  readonly #byCaller = new Map<string, { readonly suspects: Suspects; workers: number }>();

  /** The caller's workers on this node share the result, until each has called `release`. */
  retain({ caller }: Call): { readonly suspects: Suspects; release(): void } {
    const key = onBehalfOf(caller);
    const entry = this.#byCaller.get(key) ?? { suspects: new Suspects(), workers: 0 };
    this.#byCaller.set(key, entry);
    entry.workers++;
    const release = (): void => {
      if (--entry.workers === 0) this.#byCaller.delete(key);
    };
    return { suspects: entry.suspects, release };
  }
}

/** The one node that runs the caller's suspects, and so can count them. By rendezvous hashing. */
export function suspectsNodeOf({ node, caller }: Call): number {
  const rank = (nodeId: number): number => murmur2(Buffer.from(`${nodeId} ${onBehalfOf(caller)}`));
  const inService = node.nodeIds().filter((nodeId) => node.routes.isInService(nodeId));
  return inService.sort((a, b) => rank(a) - rank(b))[0] ?? node.nodeId;
}
