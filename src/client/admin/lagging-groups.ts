import type { Admin } from '../api/admin.ts';
import type { GroupDescription } from '../api/admin-groups.ts';
import type { CallOptions } from '../api/calls.ts';
import { VarveError } from '../errors.ts';

export const MOVING_KEYS_WARNING = 'keys move to other partitions';

/** All groups that the caller may see, but those of projections, which only mirror a checkpoint. */
export async function readingGroups(admin: Admin, call: CallOptions): Promise<GroupDescription[]> {
  const { groups, errors } = await admin.listGroups(call);
  if (errors.length > 0) throw errors[0];
  const described: GroupDescription[] = [];
  for (const { groupId } of groups) {
    if (groupId.endsWith('.projection')) continue;
    try {
      described.push(await admin.describeGroup(groupId, call));
    } catch (error) {
      const skipped = ['GROUP_ID_NOT_FOUND', 'GROUP_AUTHORIZATION_FAILED'];
      if (!VarveError.is(error) || !skipped.includes(error.code)) throw error;
    }
  }
  return described;
}

/** For a topic that grows. A backlog is often the cause, so this needs no confirmation. */
export function warningOfLag(
  topic: string,
  groups: readonly GroupDescription[],
): `${typeof MOVING_KEYS_WARNING}${string}` | undefined {
  const lagging = groups
    .filter(({ partitions }) => partitions.some((each) => each.topic === topic && each.lag > 0))
    .map(({ groupId }) => `group ${groupId}, which lags,`);
  if (lagging.length === 0) return undefined;
  return `${MOVING_KEYS_WARNING} of ${topic}, so ${lagging.join(' and ')} gets new records only after its backlog. With Kafka's clients, it may get a key's new records before the older ones`;
}
