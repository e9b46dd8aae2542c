import { lossOfHeldReplicas, unconfirmed } from '../../model/confirmation.ts';
import type { NodeId } from '../../model/ids.ts';
import { errorOf } from '../../model/refusal.ts';
import { isConfirmed } from './kept-records.ts';
import type { Context } from './use-case.ts';

/**
 * Draining or replacing a broker gives up its held replicas.
 *
 * @throws ApiError POLICY_VIOLATION if it has some, until that is confirmed
 */
export function checkHeldReplicas(
  context: Context,
  nodeIds: readonly NodeId[],
  force: boolean | undefined,
): void {
  if (isConfirmed(context, force)) return;
  const losses = nodeIds.flatMap((nodeId) => {
    const held = [...context.metadata.image.topics.values()].flatMap(({ name, marks = [] }) =>
      [...marks].flatMap(([partition, { heldFor }]) =>
        heldFor.includes(nodeId) ? { topic: name, partition } : [],
      ),
    );
    return held.length > 0 ? lossOfHeldReplicas(held, nodeId) : [];
  });
  if (losses.length > 0) throw errorOf(unconfirmed(losses.join('. Also, ')));
}
