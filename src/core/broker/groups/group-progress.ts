import type {
  FindGroupProgressRequest,
  FindGroupProgressResponse,
} from '../../../base/rpc/generated/varve/internal/v1/queue_state.ts';
import type { GroupCoordinator } from './group-coordinator.ts';

/** @throws ApiError a retriable one unless this broker coordinates the group */
export async function groupProgress(
  groups: GroupCoordinator,
  { groupId, topics }: FindGroupProgressRequest,
): Promise<FindGroupProgressResponse> {
  const shard = await groups.shardOf(groupId);
  if (!shard.knows(groupId)) return { starts: [], hasMembers: false };
  const { members } = shard.describeModern(groupId) ?? shard.describe(groupId);
  const starts = (await groups.offsets(groupId))
    .filter(({ partition, offset }) => offset >= 0 && topics.includes(partition.topic))
    .map(({ partition, offset }) => ({ ...partition, offset }));
  const added = starts.length > 0 ? shard.offsets.listAdded(groupId, topics) : [];
  return {
    starts: [...starts, ...added.map((partition) => ({ ...partition, offset: 0 }))],
    hasMembers: members.length > 0,
  };
}
