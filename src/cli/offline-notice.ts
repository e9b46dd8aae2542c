import type { Client } from '../client/main.ts';
import type { CommandContext } from './command-context.ts';

/** The notice names at most so many partitions. */
const NAMED_MAX = 10;

/** Names the partitions without a leader, so that nobody takes the output of a reader for complete. */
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
    .map(({ partition }) => `${topic}-${partition}`);
  if (names.length === 0) return;
  const more = names.length > NAMED_MAX ? ` and ${names.length - NAMED_MAX} more` : '';
  errors.tell(`waiting for a leader of ${names.slice(0, NAMED_MAX).join(', ')}${more}\n`);
}
