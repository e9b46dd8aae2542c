import { partitionName } from '../../base/model/ids.ts';
import { nameList } from '../../base/model/name-list.ts';
import type { Client } from '../../client/main.ts';
import type { CommandContext } from '../command-context.ts';

/** Names the leaderless partitions, so that a reader's output is not mistaken for complete. */
export async function tellOffline(
  client: Client,
  { errors, signal }: CommandContext,
  topic: string,
  only?: number,
): Promise<void> {
  const [described] = await client.admin().describeTopics([topic], { signal });
  // The reader itself reports a missing topic.
  const names = (described?.partitions ?? [])
    .filter(({ partition, leaderId }) => leaderId < 0 && partition === (only ?? partition))
    .map(({ partition }) => partitionName({ topic, partition }));
  if (names.length === 0) return;
  errors.tell(`waiting for a leader of ${nameList(names)}\n`);
}
