import { byPartition, type History, partitionOf } from '../history.ts';

/**
 * Whatever became of members and coordinators, each record that stays was processed by the group.
 */
export function groupsSkipNothing(history: History): string[] {
  const processed = byPartition(history.processed);
  const problems: string[] = [];
  for (const log of history.finalLogs) {
    if (!history.processed.some(({ topic }) => topic === log.topic)) continue;
    const done = new Map(
      (processed.get(partitionOf(log)) ?? []).map(({ offset, sendId }) => [offset, sendId]),
    );
    const missed = log.reads.filter(({ offset, sendId }) => done.get(offset) !== sendId);
    if (missed.length === 0) continue;
    const offsets = missed.slice(0, 10).map(({ offset }) => offset);
    problems.push(`${missed.length} records of ${partitionOf(log)} were not processed: ${offsets}`);
  }
  return problems;
}
