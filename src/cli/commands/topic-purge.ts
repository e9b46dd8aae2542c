import type { CommandContext } from '../command-context.ts';
import { type ConnectionOptions, withClient } from '../connection.ts';

export interface TopicPurgeOptions extends ConnectionOptions {
  readonly id?: string;
  readonly json?: boolean;
}

export async function purgeTopic(
  name: string,
  { id: topicId, json, ...connection }: TopicPurgeOptions,
  context: CommandContext,
): Promise<void> {
  const { output, signal } = context;
  await withClient(context, connection, async (client) => {
    const ids = await client.admin().purgeTopic(name, { signal, ...(topicId && { topicId }) });
    if (json) await output.writeJson(ids.map((topicId) => ({ name, topicId })));
    else await output.write(ids.map((id) => `purged ${name} (${id})\n`).join(''));
  });
}
