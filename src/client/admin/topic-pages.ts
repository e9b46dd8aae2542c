import type { Admin } from '../api/admin.ts';
import type { TopicDescription } from '../api/admin-topics.ts';
import type { CallOptions } from '../api/calls.ts';
import { PAGE_PARTITIONS } from './measure-logs.ts';

/** All topics in the order of their names, a few at a time. */
export async function* topicPages(
  admin: Admin,
  options: CallOptions = {},
): AsyncIterable<TopicDescription[]> {
  const listed = await admin.listTopics(options);
  for (let at = 0; at < listed.length;) {
    const names: string[] = [];
    for (let count = 0; at < listed.length && count < PAGE_PARTITIONS; at++) {
      names.push(listed[at]!.name);
      count += listed[at]!.partitionCount;
    }
    // A topic may have been deleted meanwhile.
    yield (await admin.describeTopics(names, options)).filter(({ error }) => error === undefined);
  }
}
