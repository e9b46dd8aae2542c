import { partitionName } from '../../base/model/ids.ts';
import { sizeText } from '../../base/model/quantities.ts';
import type { BrokerLoad, RebalancePlan } from '../../client/api/admin-replicas.ts';

/** The setting of brokers that limits the copies of moves. */
export const MOVE_RATE_KEY = 'reassignment.throttled.rate';

export const copiedBytesOf = ({ moves }: RebalancePlan): number =>
  moves.reduce((sum, { copiedBytes }) => sum + copiedBytes, 0);

/** The name of a broker, and its replicas, leaders and size before and after the plan. */
export function loadCells(
  { nodeId, isCordoned, before, after }: RebalancePlan['brokers'][number],
  arrow: string,
): [name: string, ...changes: string[]] {
  const change = (key: keyof BrokerLoad, text: (amount: number) => string = String): string =>
    [...new Set([text(before[key]), text(after[key])])].join(arrow);
  const name = `${nodeId}${isCordoned ? ' (drained)' : ''}`;
  return [name, change('replicas'), change('leaders'), change('bytes', sizeText)];
}

/** The largest moves: the partition, its brokers before and after, and the size of the copies. */
export const moveRows = ({ moves }: RebalancePlan, limit: number, comma: string): string[][] =>
  moves
    .toSorted((a, b) => b.copiedBytes - a.copiedBytes)
    .slice(0, limit)
    .map((move) => [
      partitionName(move),
      move.fromIds.join(comma),
      move.replicaIds.join(comma),
      sizeText(move.copiedBytes),
    ]);
