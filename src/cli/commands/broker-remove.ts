import type { CommandContext } from '../command-context.ts';
import { type ConnectionOptions, withClient } from '../connection.ts';

export interface BrokerRemoveOptions extends ConnectionOptions {
  readonly json?: boolean;
}

export async function removeBroker(
  nodeId: number,
  options: BrokerRemoveOptions,
  context: CommandContext,
): Promise<void> {
  const { output, signal } = context;
  await withClient(context, options, async (client) => {
    await client.admin().unregisterBroker(nodeId, { signal });
    if (options.json) await output.writeJson({ nodeId });
    else await output.write(`broker ${nodeId} is removed\n`);
  });
}
