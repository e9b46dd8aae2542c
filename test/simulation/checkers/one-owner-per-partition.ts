import type { Ownership } from '../group-history.ts';
import type { History } from '../history.ts';

/** No partition belongs to two members of a group in the same epoch, or at the same time. */
export function oneOwnerPerPartition({ group }: History): string[] {
  const problems: string[] = [];
  const byEpoch = Map.groupBy(
    group.grants,
    (of) => `partition ${of.partition} in epoch ${of.epoch}`,
  );
  for (const [place, grants] of byEpoch) {
    const owners = new Set(grants.map(({ owner }) => owner));
    if (owners.size > 1) problems.push(`${place} was given to ${[...owners].join(' and ')}`);
  }
  const last = new Map<number, Ownership>();
  for (const next of group.provenOwnerships()) {
    const before = last.get(next.partition);
    if (before !== undefined && next.fromMs < before.untilMs) {
      problems.push(
        `${next.memberId} got partition ${next.partition} at ${next.fromMs} ms, but ${before.memberId} had it until ${before.untilMs} ms`,
      );
    }
    last.set(next.partition, next);
  }
  return problems;
}
