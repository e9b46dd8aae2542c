import { movedText } from '../../base/model/cutover.ts';
import { orNothing } from '../admin/briefly.ts';
import { VarveError } from '../errors.ts';
import type { GroupDeps } from './group-start.ts';

/**
 * The error for a member of a group that has finished a store which has moved, and does not read
 * its copy. It would seem idle for ever. Undefined also if the cluster does not tell.
 */
export async function findMovedStore(
  { metadata, admin }: GroupDeps,
  group: string,
  topics: Iterable<string>,
  subscribes: (topic: string) => boolean,
): Promise<VarveError | undefined> {
  for (const store of topics) {
    const copy = metadata.topic(store)?.movedTo;
    if (copy === undefined || subscribes(copy)) continue;
    const { partitions = [] } = (await orNothing(admin.describeGroup(group))) ?? {};
    const own = partitions.filter(({ topic }) => topic === store);
    // During a deploy, newer members read the copy.
    const isFollowed = partitions.some(({ topic, memberId }) => topic === copy && memberId !== '');
    if (own.length > 0 && own.every(({ lag }) => lag === 0) && !isFollowed)
      return new VarveError('POLICY_VIOLATION', movedText(store, copy));
  }
  return undefined;
}
