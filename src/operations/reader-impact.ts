import type { Admin } from '../client/api/admin.ts';
import type { GroupDescription } from '../client/api/admin-groups.ts';
import type { QueueSettings } from '../client/api/admin-queues.ts';
import type { CallOptions } from '../client/api/calls.ts';
import { VarveError } from '../client/errors.ts';
import type { Impact } from './impact.ts';

/** Names the queues and groups that still need stores which look obsolete, as they were copied. */
export async function unfinishedReaderImpacts(
  admin: Admin,
  stores: readonly string[],
  queues: readonly QueueSettings[],
  call: CallOptions,
): Promise<Impact[]> {
  if (stores.length === 0) return [];
  const texts = new Set<string>();
  for (const { name, topics } of queues) {
    if (!topics.some((topic) => stores.includes(topic))) continue;
    for (const { topic, waiting, running, retrying } of (await admin.describeQueue(name, call))
      .partitions)
      if (stores.includes(topic) && waiting + running + retrying > 0)
        texts.add(
          `queue ${name} has unfinished jobs in ${topic}, which it will not get from a copy`,
        );
  }
  for await (const { groupId, partitions } of groupsThatFollowCopies(admin, call)) {
    for (const { topic, lag } of partitions)
      if (stores.includes(topic) && lag > 0)
        texts.add(
          `group ${groupId} has not finished ${topic}, so it will repeat or miss events in a copy`,
        );
  }
  return Array.from(texts, (text) => ({ text, deletes: true }));
}

/** All groups that the caller may see, but those of projections, which rebuild from a copy. */
export async function* groupsThatFollowCopies(
  admin: Admin,
  call: CallOptions,
): AsyncGenerator<GroupDescription> {
  const { groups, errors } = await admin.listGroups(call);
  if (errors.length > 0) throw errors[0];
  for (const { groupId } of groups) {
    if (groupId.endsWith('.projection')) continue;
    try {
      yield await admin.describeGroup(groupId, call);
    } catch (error) {
      const skipped = ['GROUP_ID_NOT_FOUND', 'GROUP_AUTHORIZATION_FAILED'];
      if (!VarveError.is(error) || !skipped.includes(error.code)) throw error;
    }
  }
}

/** For more partitions. A topic often grows because of a backlog, so this needs no confirmation. */
export async function laggingGroupImpacts(
  admin: Admin,
  topic: string,
  call: CallOptions,
): Promise<Impact[]> {
  const impacts: Impact[] = [];
  for await (const { groupId, partitions } of groupsThatFollowCopies(admin, call))
    if (partitions.some((each) => each.topic === topic && each.lag > 0))
      impacts.push({
        text: `keys of ${topic} move to other partitions, so group ${groupId}, which lags, may get their new records before their older ones`,
        deletes: false,
      });
  return impacts;
}
