import type { GroupState } from '../group/group-state.ts';
import { isCurrent } from '../group/offset-rules.ts';
import type { MetadataImage } from '../metadata/image.ts';
import type { TopicPartition } from '../model/ids.ts';

/** How many records of a partition follow the offset that a group has committed. */
export interface GroupLag extends TopicPartition {
  readonly groupId: string;
  readonly lag: number;
}

export interface GroupLagParts {
  image(): MetadataImage;
  /** High watermarks by partition name. One is missing if its leader does not answer. */
  endOffsets(partitions: Iterable<TopicPartition>): Promise<ReadonlyMap<string, number>>;
  /** Lets other work run between two shards. */
  nextTurn(): Promise<void>;
}

/** The `limit` largest lags of all groups in these shards, the largest first. */
export async function largestLags(
  shards: readonly GroupState[],
  limit: number,
  parts: GroupLagParts,
): Promise<GroupLag[]> {
  const read = new Map<string, TopicPartition>();
  for (const { offsets } of shards) {
    for (const ofGroup of offsets.values()) {
      for (const [name, { partition }] of ofGroup) read.set(name, partition);
    }
    await parts.nextTurn();
  }
  const ends = await parts.endOffsets(read.values());
  let largest: GroupLag[] = [];
  for (const shard of shards) {
    const larger = lagsAbove(largest[limit - 1]?.lag ?? -1, shard, ends, parts.image());
    largest = [...largest, ...larger].sort((a, b) => b.lag - a.lag).slice(0, limit);
    await parts.nextTurn();
  }
  return largest;
}

function* lagsAbove(
  threshold: number,
  { offsets }: GroupState,
  ends: ReadonlyMap<string, number>,
  image: MetadataImage,
): Iterable<GroupLag> {
  for (const [groupId, ofGroup] of offsets) {
    for (const [name, committed] of ofGroup) {
      const end = ends.get(name);
      if (end === undefined) continue;
      const lag = Math.max(0, end - committed.offset);
      if (lag > threshold && isCurrent(image, committed)) {
        yield { groupId, ...committed.partition, lag };
      }
    }
  }
}
