import { readingGroups } from '../../client/admin/lagging-groups.ts';
import type { Admin } from '../../client/api/admin.ts';
import type { QueueSettings } from '../../client/api/admin-queues.ts';
import type { CallOptions } from '../../client/api/calls.ts';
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
  for (const { groupId, partitions } of await readingGroups(admin, call)) {
    for (const { topic, lag } of partitions)
      if (stores.includes(topic) && lag > 0)
        texts.add(
          `group ${groupId} has not finished ${topic}, so it will repeat or miss events in a copy`,
        );
  }
  return Array.from(texts, (text) => ({ text, deletes: true }));
}
