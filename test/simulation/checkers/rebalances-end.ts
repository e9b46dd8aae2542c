import type { SettledGroup } from '../group-history.ts';
import type { History } from '../history.ts';

/**
 * The coordinator calls the group stable, and the living members read each partition once, in even
 * shares.
 */
export function isBalanced({
  state,
  partitionCount,
  shares,
}: Omit<SettledGroup, 'offsets'>): boolean {
  const sizes = shares.map(({ length }) => length);
  return (
    state === 'Stable' &&
    shares.flat().length === partitionCount &&
    new Set(shares.flat()).size === partitionCount &&
    Math.max(...sizes) - Math.min(...sizes) <= 1
  );
}

/** Whatever the faults have left of earlier members and rebalances, the group comes to rest. */
export function rebalancesEnd({ group: { settled } }: History): string[] {
  if (settled === undefined || isBalanced(settled)) return [];
  const { state, partitionCount, shares } = settled;
  return [
    `the group stays ${state}, and its members read ${JSON.stringify(shares)} of ${partitionCount} partitions`,
  ];
}
