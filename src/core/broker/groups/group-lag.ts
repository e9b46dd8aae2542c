import { partitionName, type TopicPartition } from '../../../base/model/ids.ts';
import type { GroupState, PartitionOffset } from '../../group/group-state.ts';
import { currentOffset } from '../../group/offset-keys.ts';
import type { MetadataImage } from '../../metadata/image.ts';
import type { EndRequest, OffsetRange } from '../offsets/end-offsets.ts';

/** How many committed records of a partition follow the offset that a group has committed. */
export interface GroupLag extends TopicPartition {
  readonly groupId: string;
  readonly lag: number;
}

export interface GroupLagDeps {
  image(): MetadataImage;
  /** One is missing if its leader does not respond. */
  endOffsets(requests: Iterable<EndRequest>): Promise<ReadonlyMap<EndRequest, OffsetRange>>;
  /** Lets other work run. */
  nextTurn(): Promise<void>;
}

/** How many offsets are handled before yielding to the event loop: a few milliseconds of work. */
const OFFSETS_PER_TURN = 5_000;

/**
 * The `limit` largest lags of all groups in these shards, the largest first. They are chosen by
 * offsets, and only they are counted.
 */
export async function largestLags(
  shards: readonly GroupState[],
  limit: number,
  deps: GroupLagDeps,
): Promise<GroupLag[]> {
  const read = new Map<string, TopicPartition>();
  await visitOffsets(shards, deps, (_, name, { partition }) => read.set(name, partition));
  const ends = await deps.endOffsets(read.values());
  let largest: (GroupLag & EndRequest)[] = [];
  let threshold = -1;
  const keepLargest = (): void => {
    largest = largest.sort((a, b) => b.lag - a.lag).slice(0, limit);
    threshold = largest[limit - 1]?.lag ?? -1;
  };
  await visitOffsets(shards, deps, (groupId, name, committed) => {
    const range = ends.get(read.get(name)!);
    if (range === undefined) return;
    const lag = Math.max(0, range.end - Math.max(range.start, committed.offset));
    if (lag <= threshold) return;
    largest.push({ groupId, ...committed.partition, lag, countFrom: committed.offset });
    if (largest.length >= 2 * limit) keepLargest();
  });
  keepLargest();
  const requests = largest.map(({ topic, partition, countFrom }) => ({
    topic,
    partition,
    countFrom,
  }));
  const counts = await deps.endOffsets(requests.filter((_, at) => largest[at]!.lag > 0));
  return largest
    .map(({ countFrom: _, ...each }, at) => ({
      ...each,
      lag: counts.get(requests[at]!)?.recordCount ?? each.lag,
    }))
    .sort((a, b) => b.lag - a.lag);
}

async function visitOffsets(
  shards: readonly GroupState[],
  deps: GroupLagDeps,
  visit: (groupId: string, partitionName: string, committed: PartitionOffset) => void,
): Promise<void> {
  let count = 0;
  for (const { offsets } of shards) {
    for (const [groupId, ofGroup] of offsets) {
      for (const [name, stored] of ofGroup) {
        const committed = currentOffset(deps.image(), stored);
        if (committed !== undefined)
          visit(
            groupId,
            committed === stored ? name : partitionName(committed.partition),
            committed,
          );
        if (++count % OFFSETS_PER_TURN === 0) await deps.nextTurn();
      }
    }
  }
}
